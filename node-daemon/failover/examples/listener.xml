<cib validate-with="pacemaker-4.0" admin_epoch="0" epoch="1" num_updates="0">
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
          <nvpair id="power-directory" name="pid_directory" value="HOSTS"/>
        </instance_attributes>
      </primitive>
      <primitive id="web" class="ocf" provider="rust" type="Listener">
        <instance_attributes id="web-a">
          <nvpair id="web-address" name="address" value="127.0.0.1:PORT"/>
        </instance_attributes>
        <meta_attributes id="web-m">
          <nvpair id="web-stickiness" name="resource-stickiness" value="1"/>
        </meta_attributes>
        <operations>
          <op id="web-monitor" name="monitor" interval="1s" timeout="20s"/>
        </operations>
      </primitive>
    </resources>
    <constraints/>
  </configuration>
  <status/>
</cib>
