#!/bin/bash
# stacks.sh STACK SERVICE STEP [NODE | MS]: what differs between the stacks of the `outage` benchmark.
#   install    on every node of a peer, after the recipe's first listing
#   configure  then on anna; prints the versions
#   tolerance  prints the milliseconds for which the serving node may be silent before another can take over
#   like-PEER  gives Understudy the tolerance MS
#   ready      on the serving node: succeeds if the stack is prepared for a failure
#   leader     prints the DC, or etcd's leader
#   lead       makes NODE etcd's leader
#   move       moves the service to NODE
#   repair     on a former primary that does not rejoin by itself
set -eu
mountpoint -q /share || { echo "this script runs only on a lab machine" >&2; exit 1; }
stack=$1 service=$2 step=$3 node=${4:-} ms=${4:-}
own=$(hostname -I | cut -d' ' -f1) floating=10.78.0.10
bin=/usr/lib/postgresql/15/bin data=/var/lib/postgresql/15/main config=/etc/postgresql/15/main
etcd=10.78.0.1:2379,10.78.0.2:2379,10.78.0.3:2379
# Patroni's timers, in seconds.
ttl=20 loop_wait=1

install_peer() {
    printf '#!/bin/sh\nexit 101\n' | install /dev/stdin /usr/sbin/policy-rc.d
    dpkg --install --no-triggers "/usr/local/lib/understudy-tests/outage/$1"/*.deb
}
versions() { dpkg-query --show --showformat '${Package} ${Version}; ' "$@"; }
cmap() { corosync-cmapctl -g "$1" | grep -oP '= \K\d+'; }
timer() { cmap "runtime.config.totem.$1"; }
timers() { echo "token $(timer token) ms, consensus $(timer consensus) ms"; }
set_effective_token() { understudy ring set-token $(($1 - $(cmap totem.token_coefficient))); }
sql() { runuser -u postgres -- "$bin/psql" -XqAtc "set synchronous_commit = local; $1"; }
# Leaves anna's server running.
create_database() {
    systemctl start postgresql@15-main
    sql "create role replicator login replication password 'CHANGE-ME'; alter role postgres password 'CHANGE-ME'"
}
# PAF accepts only a replica that was shut down cleanly.
clone_from() {
    rm -r "$data"
    runuser -u postgres -- "$bin/pg_basebackup" -h "$1" -U replicator -c fast -D "$data"
    runuser -u postgres touch "$data/standby.signal"
    pg_ctlcluster 15 main start
    pg_ctlcluster 15 main stop
}
await() { timeout 120 sh -c "until $1; do sleep 0.5; done" >&2; }
sync_standby() { etcdctl --endpoints "$etcd" get --print-value-only /service/lab/sync | grep -oP 'sync_standby":"\K\w+'; }

case $stack/$service/$step in
understudy/*/configure) echo "$(understudy --version); $(timers)" ;;
# Nominal: corosync counts from the last token, and can exclude a node after a shorter silence.
understudy/*/tolerance | pacemaker/*/tolerance) echo $(($(timer token) + $(timer consensus))) ;;
understudy/*/like-keepalived)
    understudy ring set-fast-exclusion yes
    set_effective_token "$ms"
    ;;
# The same two timers as corosync: consensus is 1.2 times the token timeout.
understudy/*/like-pacemaker)
    understudy ring set-fast-exclusion no
    set_effective_token $((ms * 10 / 22))
    ;;
understudy/web/move) understudy resource move web-ip "$node" ;;
understudy/postgresql/move) understudy resource move db "$node" ;;
understudy/web/ready | pacemaker/web/ready) ;;
understudy/postgresql/ready | pacemaker/postgresql/ready)
    [ "$(cibadmin --query | grep -c 'name="master-db" value="[1-9]')" = 3 ]
    ;;
understudy/*/leader | pacemaker/*/leader) crm_mon -1 | grep -oP 'Current DC: \K\w+' ;;

patroni/*/install)
    install_peer patroni
    cat >/etc/default/etcd <<END
ETCD_LISTEN_PEER_URLS=http://$own:2380
ETCD_INITIAL_ADVERTISE_PEER_URLS=http://$own:2380
ETCD_LISTEN_CLIENT_URLS=http://$own:2379
ETCD_ADVERTISE_CLIENT_URLS=http://$own:2379
ETCD_INITIAL_CLUSTER=anna=http://10.78.0.1:2380,bert=http://10.78.0.2:2380,cleo=http://10.78.0.3:2380
END
    cat >/etc/patroni/config.yml <<END
scope: lab
name: $HOSTNAME
restapi: {listen: "$own:8008", connect_address: "$own:8008"}
etcd3: {hosts: "$etcd"}
watchdog: {mode: "off"}
bootstrap:
  dcs:
    ttl: $ttl
    loop_wait: $loop_wait
    retry_timeout: 3
    synchronous_mode: true
    postgresql: {use_pg_rewind: true, parameters: {wal_keep_size: 1GB}}
postgresql:
  listen: "*:5432"
  connect_address: $own:5432
  use_unix_socket: true
  bin_dir: $bin
  data_dir: $data
  config_dir: $config
  basebackup: {checkpoint: fast}
  parameters: {unix_socket_directories: /run/postgresql}
  authentication:
    superuser: {username: postgres, password: CHANGE-ME}
    replication: {username: replicator, password: CHANGE-ME}
END
    sed -i /synchronous_standby_names/d "$config/conf.d/cluster.conf"
    systemctl enable --now etcd
    if [ "$HOSTNAME" = anna ]; then
        create_database
        systemctl stop postgresql@15-main
    else
        rm -r "$data"
        await "etcdctl --endpoints $etcd get /service/lab/initialize | grep -q ."
    fi
    systemctl enable --now patroni
    ;;
patroni/*/configure) versions patroni etcd-server ;;
# The leader key may be one loop old. A primary that runs but cannot reach etcd demotes itself earlier.
patroni/*/tolerance) echo $(((ttl - loop_wait) * 1000)) ;;
patroni/*/ready)
    [ "$(etcdctl --endpoints "$etcd" get --prefix /service/lab/members | grep -c '"state":"running"')" = 3 ]
    sync_standby | grep -x "$(sql "select application_name from pg_stat_replication where sync_state = 'sync'")"
    etcdctl --endpoints "$etcd" endpoint health
    ;;
patroni/*/leader)
    id=$(etcdctl --endpoints "$etcd" endpoint status | awk -F', ' '$5 == "true" {print $2}')
    etcdctl --endpoints "$etcd" member list | awk -F', ' -v id="$id" '$1 == id {print $3}'
    ;;
patroni/*/lead)
    etcdctl --endpoints "$etcd" move-leader "$(etcdctl --endpoints "$etcd" member list | grep "$node" | cut -d, -f1)"
    ;;
# In synchronous mode, Patroni accepts no other candidate.
patroni/*/move) patronictl -c /etc/patroni/config.yml switchover --leader "$HOSTNAME" --candidate "$(sync_standby)" --force ;;

keepalived/*/install)
    install_peer keepalived
    # bert takes over. The delay depends on its priority, which is the default.
    cat >/etc/keepalived/keepalived.conf <<END
vrrp_instance web {
    interface eth0
    virtual_router_id 10
    priority $((102 - ${own##*.}))
    virtual_ipaddress {
        $floating/24
    }
}
END
    systemctl enable --now nginx keepalived
    ;;
keepalived/*/configure) versions keepalived ;;
# VRRP waits for three intervals of 1 s plus bert's skew time, and the last advertisement may be one interval old.
keepalived/*/tolerance) echo $(((3 - 1) * 1000 + (256 - 100) * 1000 / 256)) ;;
keepalived/*/ready) [ "$HOSTNAME" = anna ] ;;

pacemaker/*/install)
    if [ "$service" = postgresql ]; then
        install_peer resource-agents-paf
        echo "primary_conninfo = 'host=$floating user=replicator application_name=$HOSTNAME'" >"$config/conf.d/paf.conf"
        sed -i "1i host replication all $floating/32 reject\nhost replication all $own/32 reject" "$config/pg_hba.conf"
        if [ "$HOSTNAME" = anna ]; then
            create_database
            touch /share/anna/database
            await "[ -e /share/bert/database ] && [ -e /share/cleo/database ]"
            systemctl stop postgresql@15-main
        else
            await "[ -e /share/anna/database ]"
            clone_from 10.78.0.1
            touch "/share/$HOSTNAME/database"
        fi
    fi
    printf '[Unit]\nConditionPathExists=!/share/repair\n' |
        install -D -m 644 /dev/stdin /etc/systemd/system/pacemaker.service.d/repair.conf
    systemctl enable --now corosync pacemaker
    ;;
pacemaker/*/configure)
    await "crm_mon -1 | grep -q 'Online: . anna bert cleo'"
    {
        echo "property load-threshold=9000%
rsc_defaults resource-stickiness=10
primitive power stonith:fence_lab params pcmk_host_list=anna,bert,cleo
primitive ip IPaddr2 params ip=$floating cidr_netmask=24 op monitor interval=10s"
        if [ "$service" = web ]; then
            echo "primitive web systemd:nginx op monitor interval=10s timeout=100s
clone web-servers web
colocation with-web inf: ip web-servers
order after-web Mandatory: web-servers ip"
        else
            echo "primitive db pgsqlms params bindir=$bin pgdata=$config datadir=$data pghost=/run/postgresql \
    op monitor interval=2s role=Unpromoted op monitor interval=3s role=Promoted
clone db-clone db meta promotable=true notify=true
colocation with-db inf: ip db-clone:Promoted
order after-promote Mandatory: db-clone:promote ip:start symmetrical=false
order after-demote Mandatory: db-clone:demote ip:stop symmetrical=false"
        fi
    } | crm --force configure load update - >&2
    echo "$(versions pacemaker corosync)$(timers)"
    ;;
pacemaker/*/move)
    if [ "$service" = web ]; then resource=(--resource ip); else resource=(--resource db-clone --promoted); fi
    crm_resource "${resource[@]}" --move --node "$node"
    crm_resource --wait --timeout 120s
    crm_resource "${resource[@]}" --clear
    ;;
pacemaker/*/repair)
    clone_from "$floating"
    rm /share/repair
    systemctl start pacemaker
    ;;
*)
    echo "$stack has no step $step" >&2
    exit 1
    ;;
esac
