<cib validate-with="pacemaker-4.0" admin_epoch="0" epoch="9" num_updates="0" have-quorum="1" dc-uuid="1">
  <configuration>
    <crm_config>
      <cluster_property_set id="options">
        <nvpair id="options-placement" name="placement-strategy" value="balanced"/>
        <nvpair id="options-health" name="node-health-strategy" value="progressive"/>
        <nvpair id="options-lock" name="shutdown-lock" value="true"/>
        <nvpair id="options-limit" name="shutdown-lock-limit" value="5min"/>
        <nvpair id="options-delay" name="priority-fencing-delay" value="15s"/>
        <nvpair id="options-policy" name="no-quorum-policy" value="freeze"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="north">
        <instance_attributes id="north-a"><nvpair id="north-rack" name="rack" value="a"/><nvpair id="north-health" name="#health-disk" value="yellow"/></instance_attributes>
        <utilization id="north-u"><nvpair id="north-mem" name="memory" value="32"/></utilization>
      </node>
      <node id="2" uname="south"><instance_attributes id="south-a"><nvpair id="south-rack" name="rack" value="b"/></instance_attributes></node>
      <node id="3" uname="west"><instance_attributes id="west-a"><nvpair id="west-standby" name="standby" value="on"/></instance_attributes></node>
      <node id="box-1" uname="box-1"/>
    </nodes>
    <resources>
      <template id="agent" class="ocf" provider="pacemaker" type="Dummy">
        <operations><op id="agent-monitor" name="monitor" interval="10s" timeout="20s" on-fail="restart"/></operations>
      </template>
      <primitive id="fence" class="stonith" type="fence_dummy">
        <instance_attributes id="fence-p"><nvpair id="fence-hosts" name="pcmk_host_list" value="north south"/></instance_attributes>
      </primitive>
      <primitive id="one" template="agent">
        <meta_attributes id="one-m">
          <rule id="one-rule"><date_expression id="one-date" operation="date_spec"><date_spec id="one-spec" hours="8-17"/></date_expression></rule>
          <nvpair id="one-threshold" name="migration-threshold" value="2"/>
          <nvpair id="one-migrate" name="allow-migrate" value="true"/>
          <nvpair id="one-timeout" name="failure-timeout" value="1h"/>
        </meta_attributes>
        <utilization id="one-u"><nvpair id="one-mem" name="memory" value="4"/></utilization>
      </primitive>
      <group id="shop">
        <primitive id="address" template="agent"/>
        <primitive id="web" template="agent"><meta_attributes id="web-m"><nvpair id="web-role" name="target-role" value="Started"/></meta_attributes></primitive>
        <primitive id="log" template="agent"><meta_attributes id="log-m"><nvpair id="log-critical" name="critical" value="false"/></meta_attributes></primitive>
      </group>
      <clone id="database-clone">
        <meta_attributes id="database-m">
          <nvpair id="database-promotable" name="promotable" value="true"/>
          <nvpair id="database-notify" name="notify" value="true"/>
          <nvpair id="database-max" name="clone-max" value="3"/>
        </meta_attributes>
        <primitive id="database" class="ocf" provider="pacemaker" type="Stateful">
          <operations>
            <op id="database-p" name="monitor" interval="10s" role="Promoted"/>
            <op id="database-u" name="monitor" interval="11s" role="Unpromoted"/>
          </operations>
        </primitive>
      </clone>
      <clone id="mounts">
        <meta_attributes id="mounts-m">
          <nvpair id="mounts-interleave" name="interleave" value="true"/>
          <nvpair id="mounts-ordered" name="ordered" value="true"/>
          <nvpair id="mounts-min" name="clone-min" value="1"/>
        </meta_attributes>
        <group id="mount"><primitive id="disk" template="agent"/><primitive id="files" template="agent"/></group>
      </clone>
      <clone id="workers">
        <meta_attributes id="workers-m">
          <nvpair id="workers-unique" name="globally-unique" value="true"/>
          <nvpair id="workers-max" name="clone-max" value="4"/>
          <nvpair id="workers-node" name="clone-node-max" value="2"/>
        </meta_attributes>
        <primitive id="worker" template="agent"/>
      </clone>
      <bundle id="box">
        <podman image="registry/app:1" replicas="2" promoted-max="1" replicas-per-host="1"/>
        <network ip-range-start="192.0.2.20" control-port="3121"><port-mapping id="box-port" port="80"/></network>
        <storage><storage-mapping id="box-storage" source-dir="/srv/x" target-dir="/var/x" options="rw"/></storage>
        <primitive id="inner" class="ocf" provider="pacemaker" type="Stateful"/>
      </bundle>
      <primitive id="machine" template="agent">
        <meta_attributes id="machine-m"><nvpair id="machine-node" name="remote-node" value="guest"/></meta_attributes>
      </primitive>
      <primitive id="far" class="ocf" provider="pacemaker" type="remote">
        <instance_attributes id="far-p"><nvpair id="far-server" name="server" value="192.0.2.30"/></instance_attributes>
      </primitive>
    </resources>
    <constraints>
      <rsc_location id="l1" rsc="one" node="north" score="100" resource-discovery="exclusive"/>
      <rsc_location id="l2" rsc-pattern="^(sho)p$">
        <rule id="l2-rule" score-attribute="weight-%1" boolean-op="or">
          <expression id="l2-e1" attribute="rack" operation="eq" value="a"/>
          <expression id="l2-e2" attribute="#uname" operation="ne" value="west"/>
        </rule>
      </rsc_location>
      <rsc_location id="l3" rsc="database-clone" role="Promoted" node="south" score="50"/>
      <rsc_colocation id="c1" rsc="shop" with-rsc="database-clone" with-rsc-role="Promoted" score="INFINITY"/>
      <rsc_colocation id="c2" rsc="one" with-rsc="mounts" score="-100" node-attribute="rack"/>
      <rsc_colocation id="c3" score="1000">
        <resource_set id="c3-a" sequential="false"><resource_ref id="workers"/><resource_ref id="machine"/></resource_set>
        <resource_set id="c3-b" role="Promoted"><resource_ref id="box"/></resource_set>
      </rsc_colocation>
      <rsc_order id="o1" first="database-clone" first-action="promote" then="shop" then-action="start"/>
      <rsc_order id="o2" first="mounts" then="database-clone" require-all="false"/>
      <rsc_order id="o3" kind="Mandatory">
        <resource_set id="o3-a" require-all="false"><resource_ref id="workers"/><resource_ref id="box"/></resource_set>
        <resource_set id="o3-b"><resource_ref id="one"/><resource_ref id="shop"/></resource_set>
      </rsc_order>
      <rsc_order id="o4" first="everything" then="machine" kind="Serialize"/>
      <rsc_ticket id="t1" rsc="database-clone" rsc-role="Promoted" ticket="site" loss-policy="demote"/>
    </constraints>
    <tags><tag id="everything"><obj_ref id="one"/><obj_ref id="workers"/></tag></tags>
    <rsc_defaults><meta_attributes id="rd"><nvpair id="rd-stick" name="resource-stickiness" value="10"/></meta_attributes></rsc_defaults>
    <op_defaults><meta_attributes id="od"><nvpair id="od-timeout" name="timeout" value="45s"/></meta_attributes></op_defaults>
  </configuration>
  <status>
    <tickets><ticket_state id="site" granted="true" last-granted="1"/></tickets>
    <node_state id="1" uname="north" in_ccm="true" crmd="online" join="member" expected="member">
      <transient_attributes id="1"><instance_attributes id="north-t">
        <nvpair id="north-master" name="master-database" value="10"/>
        <nvpair id="north-fail" name="fail-count-one#monitor_10000" value="1"/>
        <nvpair id="north-last" name="last-failure-one#monitor_10000" value="1789999000"/>
      </instance_attributes></transient_attributes>
    </node_state>
    <node_state id="2" uname="south" in_ccm="true" crmd="online" join="member" expected="member"/>
    <node_state id="3" uname="west" in_ccm="true" crmd="online" join="member" expected="member"/>
  </status>
</cib>
