"""interrupt.py SUFFIX [COMMAND...]: acts as soon as a file with that suffix appears in /etc/corosync.

It starts and then kills the command. Without one, it creates /run/armed and then freezes all services.
"""
import ctypes, os, signal, subprocess, sys

IN_CREATE_OR_MOVED_TO = 0x180
suffix, *command = sys.argv[1:]
libc = ctypes.CDLL(None)
events = libc.inotify_init()
libc.inotify_add_watch(events, b"/etc/corosync", IN_CREATE_OR_MOVED_TO)
freeze = os.open("/sys/fs/cgroup/system.slice/cgroup.freeze", os.O_WRONLY)
child = subprocess.Popen(command or ["touch", "/run/armed"])
libc.nice(-20)
signal.alarm(120)
while suffix.encode() + b"\0" not in os.read(events, 65536):
    pass
if command:
    child.kill()
else:
    os.write(freeze, b"1")
child.wait()
