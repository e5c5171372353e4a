#!/bin/bash
# tutorial.sh CLUSTER_SH DEB: runs the listings of the first-cluster tutorial on machines without corosync and Pacemaker,
# and then lets joins fail. CLUSTER_SH provides three machines with systemd on a network of their own, and a fence agent,
# fence_test. Stand-ins: DEB for the build, and fence_test for the management boards.
# shellcheck disable=SC2016 # the machines expand their own commands
set -euo pipefail
machines=$1 package=$2
tutorial=$(dirname "$0")/../../../docs/tutorial/first-cluster.md
export CLUSTER=${CLUSTER:-tutorial-$$} LIMIT=240
ADMIN_DIR=$(mktemp -d)
export ADMIN_DIR
trap '"$machines" down; rm -rf "$ADMIN_DIR"' EXIT
declare -A machine=([anna]=n1 [bert]=n2 [cleo]=n3)
on() { "$machines" sh "${machine[$1]}" "set -e; export DEBIAN_FRONTEND=noninteractive; $2"; }

# The listing that contains this text.
listing() {
    awk -v wanted="$1" '/^```/ { if (inside && index(text, wanted)) { printf "%s", text; found = 1; exit } inside = !inside; text = ""; next }
        { text = text $0 "\n" } END { exit !found }' "$tutorial"
}
# follow HOST TEXT [TOKEN]: runs that listing. If it shows output, each such line must appear.
follow() {
    local text commands line
    text=$(listing "$2")
    commands=$(sed -n 's/^\$ //p' <<<"$text")
    echo "$1# ${commands:-$text}"
    if [ -z "$commands" ]; then on "$1" "$text"; return; fi
    on "$1" "${commands/TOKEN/${3:-}}" | tee "$ADMIN_DIR/output"
    while IFS= read -r line; do
        sed -E 's/ [a-z2-7]{60,}$/ TOKEN/' "$ADMIN_DIR/output" | grep -xF -- "$line" >/dev/null
    done < <(grep -v '^\$ \|^\.\.\.$' <<<"$text")
}
holder() { on "$1" 'crm_resource --wait; crm_resource --resource shop-ip --locate --quiet'; }
serves() { on "$1" 'until curl --silent --fail --noproxy "*" --max-time 1 --output /dev/null http://192.0.2.10/; do sleep 0.1; done'; }
votes() { on "$1" 'understudy ring status' | grep -x "Expected votes: *$2"; }

"$machines" up none
for host in anna bert cleo; do
    on $host "echo $host >/etc/hostname; hostname $host; printf '127.0.0.1 localhost\n127.0.1.1 $host\n' >/etc/hosts
        cat >/etc/systemd/system/address.service; systemctl enable --quiet --now address" <<END
[Unit]
Before=network-online.target
[Service]
Type=oneshot
ExecStart=sh -c 'until ip address show eth0 | grep "state UP"; do sleep 0.1; done; ip -4 address flush eth0; ip address add 192.0.2.${machine[$host]#n}/24 dev eth0'
[Install]
WantedBy=multi-user.target
END
    on $host 'apt-get purge -qq -y corosync pacemaker pacemaker-cli-utils pacemaker-common pacemaker-resource-agents >purge.log 2>&1
        rm -f /etc/corosync/authkey /etc/pacemaker/authkey
        echo "APT::Get::Assume-Yes true; APT::Get::Upgrade false; quiet 2;" >/etc/apt/apt.conf.d/unattended
        mv /usr/sbin/fence_ipmilan /root/; cat >/usr/sbin/fence_ipmilan; chmod +x /usr/sbin/fence_ipmilan' <<'END'
#!/bin/sh
[ $# = 0 ] || exec /root/fence_ipmilan -o metadata
input=$(cat)
case $input in *action=metadata*) exec /root/fence_ipmilan -o metadata ;; *password=secret*) ;; *) exit 1 ;; esac
echo "$input" | sed -n '/^action=/p; s/^ip=192.0.2.10/plug=n/p' | /usr/sbin/fence_test
END
    on $host "mkdir -p target/debian; cat >target/debian/${package##*/}" <"$package"
    on $host "$(listing 'git clone URL understudy' | tail -n 1)" >/dev/null
    follow $host 'apt install nginx' >/dev/null 2>&1
done

follow anna 'understudy init'
mapfile -t tokens < <(awk '$2 == "join" { print $4 }' "$ADMIN_DIR/output")
time follow bert '$ understudy join' "${tokens[0]}"
time follow cleo '$ understudy join' "${tokens[1]}"
follow bert 'understudy ring status'
on anna 'while systemctl is-active --quiet understudy-join; do sleep 0.1; done; test -z "$(ss -Hltn sport = 5405)"'
listing '# shop.toml' | on bert 'cat >shop.toml'
follow bert 'understudy apply'
serves bert
on bert 'stonith_admin --reboot cleo; until crm_mon -1 | grep -F "Online: [ anna bert cleo ]"; do sleep 1; done'
first=$(holder bert)
follow bert 'crm_resource --resource shop --move'
[ "$(holder bert)" != "$first" ]
follow bert 'crm_resource --resource shop --clear'
victim=$(holder bert)
witness=anna
[ "$victim" != anna ] || witness=bert
"$machines" off "${machine[$victim]}"
time serves $witness
on $witness "$(listing 'understudy why' | sed 's/^understudy status --watch/timeout 3 & || [ $? = 124 ]/')"
on $witness 'until crm_mon -1 | grep -F "Online: [ anna bert cleo ]"; do sleep 1; done'
follow $witness 'understudy simulate'
echo "the tutorial passed"

# While bert and cleo join again, the resources must stay on anna, and nobody may be fenced although the devices work.
fencings=$(cat "$ADMIN_DIR/$CLUSTER/power.log")
leave() {
    on anna "understudy ring remove-node $1"
    on "$1" 'rm -rf /etc/corosync/* /var/lib/pacemaker/cib/*'
}
join() { on "$1" "understudy join 192.0.2.1 $(on anna 'understudy token --quiet')"; }
# Starts a join, and returns when the member is about to add the node.
begin_join() {
    on "$1" "rm -f log; systemd-run --quiet --collect --unit joining -p StandardOutput=file:/root/log understudy join 192.0.2.1 $2
        until grep -s Waiting log; do sleep 0.01; done"
}
block() { on "$1" "ip rule $2 ipproto udp dport 5405 blackhole"; }
listed() { on anna "until understudy claims | grep '^$1: absent'; do sleep 0.1; done"; }
web() { on anna 'systemctl show --value -p ActiveEnterTimestampMonotonic nginx'; }
listing '# shop.toml' | on anna 'cat >shop.toml'
on anna 'for node in bert cleo; do crm_resource --resource power-$node --delete --resource-type primitive; done'
leave cleo
leave bert
on anna 'IPMI_PASSWORD=secret understudy apply shop.toml --yes --force >/dev/null
    crm_resource --resource shop --meta --set-parameter resource-stickiness --parameter-value 100'

echo "== UDP is blocked: a resource starts meanwhile, and both sides undo the join"
block bert add
begin_join bert "$(on anna 'understudy token --quiet')"
listed bert
on anna 'crm_resource --resource shop-web --restart; grep "quorum_votes: 0" /etc/corosync/corosync.conf'
started=$(web)
on bert 'while systemctl is-active --quiet joining; do sleep 0.1; done; tail -n 2 log; test -z "$(ls /etc/corosync)"'
votes anna 1

echo "== the listener and join are killed"
begin_join bert "$(on anna 'understudy token --quiet')"
listed bert
on anna 'systemctl kill --signal KILL understudy-join'
on bert 'systemctl stop joining understudy-messaging; rm /etc/corosync/* /var/lib/understudy/setup.journal'
votes anna 1
block bert del
join bert
votes anna 2

echo "== the new node loses power before it has its vote"
block cleo add
token=$(on anna 'understudy token --quiet')
begin_join cleo "$token"
listed cleo
"$machines" off n3
votes anna 2
"$machines" on n3
on cleo "understudy join 192.0.2.1 $token" || join cleo
votes anna 3
diff <(echo "$started") <(web)
diff <(echo "$fencings") "$ADMIN_DIR/$CLUSTER/power.log"
echo passed
