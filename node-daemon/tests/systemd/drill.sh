#!/bin/bash
# drill.sh CLUSTER_SH BINARY [healthy] [faults] [durations]: checks `drill` on a healthy cluster, with one planted fault at
# a time, and against real failovers. CLUSTER_SH provides three machines with systemd (n1 to n3 at 10.79.0.x), a directory
# /share that all see, and a fence agent, fence_test. The host needs nginx, PostgreSQL and Debian's resource agents.
# shellcheck disable=SC2016 # the machines expand their own commands
set -euo pipefail
machines=$1
export NODE_DAEMON=$2 CLUSTER=${CLUSTER:-drill-$$}
shift 2
[ $# -gt 0 ] || set -- healthy faults durations
on() { "$machines" sh "$1" "$2"; }
everywhere() { for node in n1 n2 n3; do on $node "$1"; done; }
settle() { on "${1:-n1}" 'until crm_mon -1 | grep -q "Online: \[ n1 n2 n3"; do sleep 1; done; crm_resource --wait 2>/dev/null'; }
pg=$(echo /usr/lib/postgresql/*/bin)
failed=0

# shop runs on n1, data on n2, job and tick on n3. Each prefers the next node after its own.
set_up() {
    "$machines" up understudy
    # A management board: it checks the password, knows three plugs, and takes three seconds to switch one.
    on n1 'cat >/share/fence_board' <<'END'
#!/bin/sh
input=$(cat)
value() { echo "$input" | sed -n "s/^$1=//p"; }
action=$(value action) plug=$(value plug)
[ "$action" != metadata ] || exec fence_test -o metadata
[ "$(value password)" = "$(cat /share/board)" ] || { echo "ERROR: login with $(value password) refused" >&2; exit 1; }
case "$action $plug" in
monitor*) ;;
"status "[123]) ;;
"status "*) exit 2 ;;
*) sleep 3 && exec fence_test -o "$action" -n "n$plug" ;;
esac
END
    on n1 'cat >/share/prepare' <<'END'
set -e
install /share/fence_board /usr/sbin/
for secret in power/password db/monitor_password; do
    file=/var/lib/pacemaker/lrm/secrets/$secret
    mkdir -p "${file%/*}" && echo xyzzy-plugh >$file && printf xyzzy-plugh | md5sum | cut -c-32 >$file.sign
done
useradd --system --uid 777 job
mkdir -p /srv/www /srv/data /opt/shop
printf '%s\n' 'pid /run/shop.pid;' 'error_log /var/log/nginx/shop.log;' 'events {}' 'http { server {' 'listen 10.79.0.100:80;' 'root /srv/www;' '} }' \
    >/etc/nginx/shop.conf
echo PORT=8081 >/etc/default/job
printf '#!/bin/sh\nexec python3 -m http.server $PORT\n' >/opt/shop/job
printf '#!/bin/sh\nwhile sleep 1000; do :; done\n' >/opt/shop/worker
printf '[Service]\nUser=job\nEnvironmentFile=/etc/default/job\nExecStart=/opt/shop/job\n[Install]\nWantedBy=multi-user.target\n' \
    >/etc/systemd/system/job.service
printf '#!/bin/sh\ncase $1 in start) : >/run/tick ;; stop) rm -f /run/tick ;; status) [ -e /run/tick ] || exit 3 ;; esac\n' \
    >/etc/init.d/tick
chmod +x /opt/shop/* /etc/init.d/tick
systemctl daemon-reload
END
    on n1 "echo xyzzy-plugh >/share/board && mkdir /share/www /share/data && install -d -o postgres /share/data/db &&
        cd / && runuser -u postgres -- $pg/initdb --no-sync --auth trust /share/data/db >/dev/null &&
        echo 'fsync = off' >>/share/data/db/postgresql.conf"
    everywhere 'sh /share/prepare'
    settle
    on n1 'crm -F configure load update -' <<END
primitive power stonith:fence_board params pcmk_host_map="n1:1;n2:2;n3:3" password="lrm://"
primitive ip IPaddr2 params ip=10.79.0.100 cidr_netmask=24 nic=eth0
primitive www Filesystem params device=/share/www directory=/srv/www fstype=none options=bind
primitive web nginx params configfile=/etc/nginx/shop.conf
primitive worker anything params binfile=/opt/shop/worker
group shop ip www web worker
primitive files Filesystem params device=/share/data directory=/srv/data fstype=none options=bind
primitive db pgsql params pgctl=$pg/pg_ctl pgdata=/srv/data/db monitor_user=postgres monitor_password="lrm://"
group data files db
primitive job systemd:job
primitive tick lsb:tick
group jobs job tick
primitive cache ocf:heartbeat:Stateful op monitor interval=60s role=Promoted op monitor interval=61s role=Unpromoted
clone caches cache meta promotable=true
location shop-1 shop 200: n1
location shop-2 shop 100: n2
location data-1 data 200: n2
location data-2 data 100: n3
location jobs-1 jobs 200: n3
location jobs-2 jobs 100: n1
op_defaults timeout=60s
END
    settle
}

# The history of every operation, and the processes of the services.
state() {
    on n1 'cibadmin --query --scope status'
    everywhere 'pgrep -f "nginx: [m]aster|bin/[p]ostgres|[h]ttp.server|shop/[w]orker"; ls /share/power'
}

healthy() {
    local before
    before=$(state)
    on n1 'time node-daemon drill'
    diff <(echo "$before") <(state)
    echo "no alarm; nothing was started, stopped or fenced"
}

# fault NAME NODE PLANT REPAIR PATTERN: the drill must raise an alarm, with a line that matches.
fault() {
    local output line status=0
    on "$2" "$3" >/dev/null
    output=$(on n1 'node-daemon drill') || status=$?
    on "$2" "$4" >/dev/null
    planted=$((planted + 1))
    if [[ $status == [12] && $output != *xyzzy* ]] && line=$(grep -m 1 -E "$5" <<<"$output"); then
        found=$((found + 1))
        echo "found   $1: $(tr -s ' ' <<<"$line")"
    else
        failed=1
        echo "MISSED  $1 (status $status): $output"
    fi
}
# changed NAME NODE FILE COMMAND PATTERN: a fault in one file, which the command has as $f.
changed() { fault "$1" "$2" "f=$3; cp -a \$f /root/saved && $4" "rm -rf $3 && mv /root/saved $3 && systemctl daemon-reload" "$5"; }
option() { echo "crm_resource --resource power --set-parameter $1 --parameter-value '$2' && crm_resource --wait"; }

faults() {
    local planted=0 found=0 agents=/usr/lib/ocf/resource.d/heartbeat secrets=/var/lib/pacemaker/lrm/secrets
    changed "no nginx configuration" n2 /etc/nginx/shop.conf 'rm $f' 'web -> n2 +WOULD FAIL.*shop.conf'
    changed "invalid nginx configuration" n2 /etc/nginx/shop.conf 'echo typo\; >>$f' 'web -> n2 +WOULD FAIL.*typo'
    changed "outdated nginx configuration" n2 /etc/nginx/shop.conf 'sed -i s/www/old/ $f' 'web -> n2 +AT RISK.*differs'
    changed "no nginx" n2 /usr/sbin/nginx 'rm $f' 'web -> n2 +WOULD FAIL.*binary'
    changed "no nginx on the second choice" n3 /usr/sbin/nginx 'rm $f' 'web -> n2 +AT RISK +n3.*binary'
    changed "no pg_ctl" n3 "$pg/pg_ctl" 'rm $f' 'db -> n3 +WOULD FAIL.*pg_ctl'
    changed "program not executable" n2 /opt/shop/worker 'chmod -x $f' 'worker -> n2 +WOULD FAIL'
    changed "no agent" n2 $agents/IPaddr2 'rm $f' 'ip -> n2 +WOULD FAIL.*not installed'
    changed "another version of an agent" n3 $agents/pgsql 'echo : >>$f' 'AT RISK +n3: .*pgsql differs'
    changed "init script not executable" n1 /etc/init.d/tick 'chmod -x $f' 'tick -> n1 +WOULD FAIL'
    changed "no secret" n3 $secrets/db/monitor_password 'rm $f' 'db -> n3 +WOULD FAIL.*secret'
    changed "damaged secret" n3 $secrets/db/monitor_password 'echo other >$f' 'db -> n3 +WOULD FAIL.*checksum'
    changed "masked unit" n1 /etc/systemd/system/job.service 'ln -sf /dev/null $f && systemctl daemon-reload' 'job -> n1 +WOULD FAIL.*masked'
    changed "no program of a unit" n1 /opt/shop/job 'rm $f' 'job -> n1 +WOULD FAIL.*ExecStart'
    changed "no environment file" n1 /etc/default/job 'rm $f' 'job -> n1 +WOULD FAIL.*EnvironmentFile'
    changed "no user" n1 /etc/passwd 'sed -i /^job:/d $f' 'job -> n1 +WOULD FAIL.*User job'
    fault "unit enabled at boot" n2 'systemctl -q enable job' 'systemctl -q disable job' 'AT RISK +n2: job is also started at boot'
    fault "unit already running" n1 'systemctl start job' 'systemctl stop job' 'AT RISK +n1: job is running outside'
    changed "mounted at boot" n3 /etc/fstab 'echo /share/data /srv/data none bind >>$f' 'AT RISK +n3: files .*fstab'
    fault "port in use" n2 'systemd-run -q -u other python3 -m http.server 80; until curl -so /dev/null n2; do sleep 0.2; done' \
        'systemctl stop other' 'web -> n2 +WOULD FAIL.*port 80'
    fault "address already up" n2 'ip address add 10.79.0.100/24 dev eth0' 'ip address del 10.79.0.100/24 dev eth0' \
        'AT RISK +n2: ip is running outside'
    fault "no storage" n2 'mount -t tmpfs tmpfs /share' 'umount /share' 'www -> n2 +WOULD FAIL.*/share/www'
    fault "full disk" n3 'mount -t tmpfs -o size=4k tmpfs /var/log && fallocate -l 4k /var/log/full' 'umount -l /var/log' \
        'AT RISK +n3: .*/var/log is full'
    changed "no fence agent" n3 /usr/sbin/fence_board 'rm $f' 'AT RISK +power: .*No such file.*from n3'
    changed "fence login refused" n1 /share/board 'echo new >$f' 'n3 dies +CANNOT FENCE +power: .*refused, from n1 and from n2'
    local map
    map=$(option pcmk_host_map 'n1:1;n2:2;n3:3')
    fault "node not in the host map" n1 "$(option pcmk_host_map 'n1:1;n2:2')" "$map" 'n3 dies +CANNOT FENCE'
    fault "wrong plug" n1 "$(option pcmk_host_map 'n1:1;n2:2;n3:4')" "$map" 'n3 dies +CANNOT FENCE.*as off'
    fault "forgotten bans" n1 'for n in n1 n3; do crm_resource -r data --ban -N $n 2>&1; done' 'crm_resource -r data --clear' \
        'db -> nowhere +WOULD FAIL'
    changed "another key" n2 /etc/corosync/authkey 'head -c 256 /dev/urandom >$f' "AT RISK +n2: the ring's key differs"
    changed "another corosync.conf" n3 /etc/corosync/corosync.conf 'sed -i s/5000/9000/ $f' 'AT RISK +n3: corosync.conf .*totem.token'
    changed "invalid corosync.conf" n2 /etc/corosync/corosync.conf 'echo "}" >>$f' 'AT RISK +n2: the node would not start'
    echo "found $found of $planted faults"
    settle
    on n1 'node-daemon drill >/dev/null'
}

# failover NODE RESOURCE TARGET: compares the prediction with the time from the power loss until the resource has started.
failover() {
    local predicted began ended
    predicted=$(on "$3" 'node-daemon drill --json' | python3 -c '
import json, sys
failure, = (it for it in json.load(sys.stdin)["failures"] if it["node"] == sys.argv[1])
duration, = (it["duration"] for it in failure["takeovers"] if it["resource"] == sys.argv[2])
print(duration["seconds"], int(all(part["measured"] for part in duration["parts"])))' "$1" "$2")
    began=$(date +%s.%N)
    "$machines" off "$1"
    ended=$(on "$3" "until crm_resource --resource $2 --locate 2>&1 | grep -q 'on: $3'; do sleep 0.2; done; date +%s.%N")
    # A prediction with a part that was never measured is only a lower bound.
    awk -v name="$1 dies, $2 -> $3" '{
        real = $4 - $3; error = 100 * ($1 - real) / real
        printf "%s: predicted %s%.1f s, measured %.1f s (%+.0f %%)\n", name, $2 ? "" : "at least ", $1, real, error
        exit error > 25 || ($2 && error < -25) }' <<<"$predicted $began $ended" || failed=1
    until "$machines" status | grep "$1 on" >/dev/null; do sleep 1; done
    settle "$3"
}

durations() {
    failover n3 tick n1
    failover n1 worker n2
    failover n2 db n3
    failover n3 tick n1
}

trap '"$machines" down' EXIT
set_up
for part; do
    echo "== $part"
    case $part in healthy) healthy ;; faults) faults ;; durations) durations ;; *) exit 2 ;; esac
done
[ $failed = 0 ] && echo passed
