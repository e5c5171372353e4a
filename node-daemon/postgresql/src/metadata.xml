<?xml version="1.0"?>
<resource-agent name="postgresql" version="1.0">
<version>1.1</version>
<longdesc lang="en">Runs PostgreSQL with streaming replication, as a promotable clone with notify=true. It promotes a copy only if that has every acknowledged commit, and can clone and rewind the others.</longdesc>
<shortdesc lang="en">Replicated PostgreSQL</shortdesc>
<parameters>
<parameter name="pgdata" required="1" unique-group="pgdata"><longdesc lang="en">The data directory. With rejoin, it must be neither a mount point nor a link.</longdesc>
<shortdesc lang="en">The data directory</shortdesc><content type="string"/></parameter>
<parameter name="bindir"><longdesc lang="en">The directory of the server binaries. It has postgres, psql and pg_rewind.</longdesc>
<shortdesc lang="en">The directory of the server binaries</shortdesc><content type="string" default="/usr/bin"/></parameter>
<parameter name="config"><longdesc lang="en">The configuration file. The default is postgresql.conf in the data directory.</longdesc>
<shortdesc lang="en">The configuration file</shortdesc><content type="string"/></parameter>
<parameter name="logfile"><longdesc lang="en">The output of the server and of a rejoin. The default is /var/log/postgresql/RESOURCE.log.</longdesc>
<shortdesc lang="en">The output of the server and of a rejoin</shortdesc><content type="string"/></parameter>
<parameter name="user"><longdesc lang="en">The system user. It must be able to log in as a superuser on the local socket.</longdesc>
<shortdesc lang="en">The system user</shortdesc><content type="string" default="postgres"/></parameter>
<parameter name="hosts" reloadable="1"><longdesc lang="en">Addresses for replication. NODE=ADDRESS, separated by spaces; the default is the node name.</longdesc>
<shortdesc lang="en">Addresses for replication</shortdesc><content type="string"/></parameter>
<parameter name="conninfo" reloadable="1"><longdesc lang="en">More libpq settings for replication. The default role is replicator; its password belongs in .pgpass.</longdesc>
<shortdesc lang="en">More libpq settings for replication</shortdesc><content type="string"/></parameter>
<parameter name="rejoin" reloadable="1"><longdesc lang="en">Clone and rewind. Otherwise a copy that cannot follow the primary stays stopped.</longdesc>
<shortdesc lang="en">Clone and rewind</shortdesc><content type="boolean" default="false"/></parameter>
<parameter name="asynchronous" reloadable="1"><longdesc lang="en">Accept the loss of asynchronous commits. They then neither prevent a failover nor cause a warning.</longdesc>
<shortdesc lang="en">Accept the loss of asynchronous commits</shortdesc><content type="boolean" default="false"/></parameter>
</parameters>
<actions>
<action name="start" timeout="20s"/>
<action name="stop" timeout="60s"/>
<action name="promote" timeout="60s"/>
<action name="demote" timeout="60s"/>
<action name="notify" timeout="20s"/>
<action name="monitor" timeout="20s" interval="2s" depth="0" role="Unpromoted"/>
<action name="monitor" timeout="20s" interval="3s" depth="0" role="Promoted"/>
<action name="reload-agent" timeout="20s"/>
<action name="validate-all" timeout="20s"/>
<action name="meta-data" timeout="5s"/>
</actions>
</resource-agent>
