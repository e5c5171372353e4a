<cib validate-with="pacemaker-4.0" crm_feature_set="3.20.5" admin_epoch="0" epoch="1" num_updates="0">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="1" uname="node1"/>
      <node id="2" uname="node2"/>
      <node id="3" uname="node3"/>
    </nodes>
    <resources>
      <primitive id="power" class="stonith" type="fence_pidfile">
        <instance_attributes id="power-a">
          <nvpair id="power-directory" name="pid_directory" value="MACHINES"/>
        </instance_attributes>
      </primitive>
      <primitive id="greeter" class="ocf" provider="understudy" type="Service">
        <instance_attributes id="greeter-a">
          <nvpair id="greeter-port" name="port" value="7171"/>
        </instance_attributes>
        <operations>
          <op id="greeter-monitor" name="monitor" interval="1s" timeout="20s"/>
        </operations>
      </primitive>
    </resources>
    <constraints/>
    <rsc_defaults>
      <meta_attributes id="defaults">
        <nvpair id="stickiness" name="resource-stickiness" value="1"/>
        <nvpair id="threshold" name="migration-threshold" value="2"/>
      </meta_attributes>
    </rsc_defaults>
  </configuration>
  <status/>
</cib>
