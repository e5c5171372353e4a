#!/bin/sh
# Installs the fence agent, the secrets and the services of drill.rs on a machine of the lab.
# shellcheck disable=SC2016 # the written scripts expand their own variables
set -eu
mountpoint -q /share

# A management board: it checks the password, has three plugs, and takes the time in /share/delay to switch one.
cat >/usr/sbin/fence_board <<'END'
#!/bin/sh
[ $# = 0 ] && input=$(cat) || input=action=metadata
value() { echo "$input" | sed -n "s/^$1=//p"; }
action=$(value action) plug=$(value plug)
[ "$action" != metadata ] || exec fence_lab -o metadata
[ "$(value password)" = "$(cat /share/board)" ] || { echo "ERROR: login with $(value password) refused" >&2; exit 1; }
case "$action $plug" in
monitor* | "status "[123]) ;;
"status "*) exit 2 ;;
*) sleep "$(cat /share/delay)"; printf 'action=%s\nplug=n%s\n' "$action" "$plug" | fence_lab ;;
esac
END
for secret in power/password db/monitor_password; do
    file=/var/lib/pacemaker/lrm/secrets/$secret
    install -D -m 600 /share/board $file
    md5sum <$file | cut -c-32 >$file.sign
done

useradd --system job
mkdir -p /srv/www /srv/data /opt/shop
printf '%s\n' 'pid /run/shop.pid;' 'error_log /var/log/nginx/shop.log;' 'events {}' \
    'http { server {' 'listen 10.78.0.100:80;' 'root /srv/www;' '} }' >/etc/nginx/shop.conf
echo PORT=8081 >/etc/default/job
printf '#!/bin/sh\nexec python3 -m http.server $PORT\n' >/opt/shop/job
printf '#!/bin/sh\nwhile sleep 1000; do :; done\n' >/opt/shop/worker
printf '%s\n' '[Service]' User=job EnvironmentFile=/etc/default/job ExecStart=/opt/shop/job \
    '[Install]' WantedBy=multi-user.target >/etc/systemd/system/job.service
printf '#!/bin/sh\ncase $1 in start) : >/run/tick ;; stop) rm -f /run/tick ;; status) [ -e /run/tick ] || exit 3 ;; esac\n' \
    >/etc/init.d/tick
chmod +x /usr/sbin/fence_board /opt/shop/* /etc/init.d/tick
# Each `su` in an agent would start another systemd.
sed -i /pam_systemd/d /etc/pam.d/common-session /etc/pam.d/runuser-l
systemctl daemon-reload
