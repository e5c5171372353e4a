<cib crm_feature_set="3.20.5" validate-with="pacemaker-4.0" epoch="12" num_updates="34" admin_epoch="0" have-quorum="1" dc-uuid="1" execution-date="1790000000">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="cib-bootstrap-options-fencing-enabled" name="fencing-enabled" value="true"/>
        <nvpair id="cib-bootstrap-options-cluster-name" name="cluster-name" value="shop"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="anna"/>
      <node id="2" uname="bert"/>
      <node id="3" uname="cleo"/>
    </nodes>
    <resources>
      <primitive id="fence-power" class="stonith" type="fence_virsh">
        <instance_attributes id="fence-power-params">
          <nvpair id="fence-power-ip" name="ip" value="192.0.2.100"/>
          <nvpair id="fence-power-pcmk_host_list" name="pcmk_host_list" value="anna bert cleo"/>
          <nvpair id="fence-power-username" name="username" value="root"/>
        </instance_attributes>
        <operations>
          <op id="fence-power-monitor-60s" name="monitor" interval="60s"/>
        </operations>
      </primitive>
      <group id="shop">
        <primitive id="shop-ip" class="ocf" provider="heartbeat" type="IPaddr2">
          <instance_attributes id="shop-ip-params">
            <nvpair id="shop-ip-params-ip" name="ip" value="192.0.2.10"/>
          </instance_attributes>
          <operations>
            <op id="shop-ip-monitor-10s" name="monitor" interval="10s" timeout="20s"/>
          </operations>
        </primitive>
        <primitive id="shop-web" class="ocf" provider="heartbeat" type="nginx">
          <operations>
            <op id="shop-web-monitor-10s" name="monitor" interval="10s" timeout="30s"/>
          </operations>
        </primitive>
      </group>
      <clone id="storage">
        <meta_attributes id="storage-meta">
          <nvpair id="storage-meta-interleave" name="interleave" value="true"/>
        </meta_attributes>
        <primitive id="mount" class="ocf" provider="heartbeat" type="Filesystem">
          <instance_attributes id="mount-params">
            <nvpair id="mount-params-device" name="device" value="192.0.2.200:/shop"/>
            <nvpair id="mount-params-directory" name="directory" value="/srv/shop"/>
            <nvpair id="mount-params-fstype" name="fstype" value="nfs"/>
          </instance_attributes>
          <operations>
            <op id="mount-monitor-20s" name="monitor" interval="20s" timeout="40s"/>
          </operations>
        </primitive>
      </clone>
    </resources>
    <constraints>
      <rsc_colocation id="shop-where-storage-is" rsc="shop" with-rsc="storage" score="INFINITY"/>
      <rsc_order id="storage-before-shop" first="storage" then="shop"/>
      <rsc_location id="shop-likes-bert" rsc="shop" node="bert" score="50"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="1" uname="anna" in_ccm="true" crmd="online" join="member" expected="member" crm-debug-origin="crm_simulate">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="fence-power" class="stonith" type="fence_virsh">
            <lrm_rsc_op id="fence-power_last_0" operation_key="fence-power_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.20.5" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="anna" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1797922945" exec-time="0" queue-time="0" op-digest="135b3bd0d1ff1e9ed53e97f71cb45fe3"/>
            <lrm_rsc_op id="fence-power_monitor_60000" operation_key="fence-power_monitor_60000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.20.5" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="anna" call-id="3" rc-code="0" op-status="0" interval="60000" last-rc-change="1797922945" exec-time="0" queue-time="0" op-digest="3d14a6fdbaaa8d9b939ab241c3681b4b"/>
          </lrm_resource>
          <lrm_resource id="shop-ip" class="ocf" provider="heartbeat" type="IPaddr2">
            <lrm_rsc_op id="shop-ip_last_0" operation_key="shop-ip_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.20.5" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="anna" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1797922945" exec-time="0" queue-time="0" op-digest="00b33024faa29667a75591f76303da03"/>
          </lrm_resource>
          <lrm_resource id="shop-web" class="ocf" provider="heartbeat" type="nginx">
            <lrm_rsc_op id="shop-web_last_0" operation_key="shop-web_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.20.5" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="anna" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1797922945" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
          <lrm_resource id="mount" class="ocf" provider="heartbeat" type="Filesystem">
            <lrm_rsc_op id="mount_last_0" operation_key="mount_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.20.5" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="anna" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1797922945" exec-time="0" queue-time="0" op-digest="3957a4770cfee1c136643d60207e544c"/>
            <lrm_rsc_op id="mount_monitor_20000" operation_key="mount_monitor_20000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.20.5" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="anna" call-id="3" rc-code="0" op-status="0" interval="20000" last-rc-change="1797922945" exec-time="0" queue-time="0" op-digest="9550e8249b03e14b74f5967432cdc82c"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="2" uname="bert" in_ccm="true" crmd="online" join="member" expected="member" crm-debug-origin="crm_simulate">
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="fence-power" class="stonith" type="fence_virsh">
            <lrm_rsc_op id="fence-power_last_0" operation_key="fence-power_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.20.5" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="bert" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1797922945" exec-time="0" queue-time="0" op-digest="135b3bd0d1ff1e9ed53e97f71cb45fe3"/>
          </lrm_resource>
          <lrm_resource id="shop-ip" class="ocf" provider="heartbeat" type="IPaddr2">
            <lrm_rsc_op id="shop-ip_last_0" operation_key="shop-ip_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.20.5" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="bert" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1797922945" exec-time="0" queue-time="0" op-digest="00b33024faa29667a75591f76303da03"/>
            <lrm_rsc_op id="shop-ip_monitor_10000" operation_key="shop-ip_monitor_10000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.20.5" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="bert" call-id="3" rc-code="0" op-status="0" interval="10000" last-rc-change="1797922945" exec-time="0" queue-time="0" op-digest="54b7fd1da173418e25a82febbea4877b"/>
          </lrm_resource>
          <lrm_resource id="shop-web" class="ocf" provider="heartbeat" type="nginx">
            <lrm_rsc_op id="shop-web_last_0" operation_key="shop-web_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.20.5" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="bert" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1797922945" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
            <lrm_rsc_op id="shop-web_monitor_10000" operation_key="shop-web_monitor_10000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.20.5" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="bert" call-id="3" rc-code="0" op-status="0" interval="10000" last-rc-change="1797922945" exec-time="0" queue-time="0" op-digest="02a5bcf940fc8d3239701acb11438d6a"/>
          </lrm_resource>
          <lrm_resource id="mount" class="ocf" provider="heartbeat" type="Filesystem">
            <lrm_rsc_op id="mount_last_0" operation_key="mount_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.20.5" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="bert" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1797922945" exec-time="0" queue-time="0" op-digest="3957a4770cfee1c136643d60207e544c"/>
            <lrm_rsc_op id="mount_monitor_20000" operation_key="mount_monitor_20000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.20.5" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="bert" call-id="3" rc-code="0" op-status="0" interval="20000" last-rc-change="1797922945" exec-time="0" queue-time="0" op-digest="9550e8249b03e14b74f5967432cdc82c"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="3" uname="cleo" in_ccm="true" crmd="online" join="member" expected="member" crm-debug-origin="crm_simulate">
      <lrm id="3">
        <lrm_resources>
          <lrm_resource id="fence-power" class="stonith" type="fence_virsh">
            <lrm_rsc_op id="fence-power_last_0" operation_key="fence-power_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.20.5" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="cleo" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1797922945" exec-time="0" queue-time="0" op-digest="135b3bd0d1ff1e9ed53e97f71cb45fe3"/>
          </lrm_resource>
          <lrm_resource id="shop-ip" class="ocf" provider="heartbeat" type="IPaddr2">
            <lrm_rsc_op id="shop-ip_last_0" operation_key="shop-ip_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.20.5" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="cleo" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1797922945" exec-time="0" queue-time="0" op-digest="00b33024faa29667a75591f76303da03"/>
          </lrm_resource>
          <lrm_resource id="shop-web" class="ocf" provider="heartbeat" type="nginx">
            <lrm_rsc_op id="shop-web_last_0" operation_key="shop-web_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.20.5" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="cleo" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1797922945" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
          <lrm_resource id="mount" class="ocf" provider="heartbeat" type="Filesystem">
            <lrm_rsc_op id="mount_last_0" operation_key="mount_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.20.5" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="cleo" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1797922945" exec-time="0" queue-time="0" op-digest="3957a4770cfee1c136643d60207e544c"/>
            <lrm_rsc_op id="mount_monitor_20000" operation_key="mount_monitor_20000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.20.5" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="cleo" call-id="3" rc-code="0" op-status="0" interval="20000" last-rc-change="1797922945" exec-time="0" queue-time="0" op-digest="9550e8249b03e14b74f5967432cdc82c"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
