<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" admin_epoch="0" epoch="5" num_updates="2" cib-last-written="Sun Jan 10 05:35:34 2027" update-origin="anna" update-client="apply" have-quorum="1" dc-uuid="1" update-user="root">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="false"/>
        <nvpair id="cib-bootstrap-options-have-watchdog" name="have-watchdog" value="false"/>
        <nvpair id="cib-bootstrap-options-dc-version" name="dc-version" value="3.0.1-understudy-0.6.0"/>
        <nvpair id="cib-bootstrap-options-cluster-infrastructure" name="cluster-infrastructure" value="corosync"/>
        <nvpair id="cib-bootstrap-options-cluster-name" name="cluster-name" value="understudy"/>
        <nvpair id="understudy-default-understudy-fence-race-delay-10s" name="understudy-fence-race-delay" value="10s"/>
        <nvpair id="understudy-default-understudy-self-healing-true" name="understudy-self-healing" value="true"/>
      </cluster_property_set>
      <cluster_property_set id="understudy-applied">
        <nvpair id="understudy-applied-1" name="understudy-applied-1" value=""/>
      </cluster_property_set>
      <cluster_property_set id="understudy-policy-version">
        <nvpair id="understudy-policy-version-version" name="understudy-policy-version-version" value="3"/>
        <nvpair id="understudy-policy-version-digest" name="understudy-policy-version-digest" value="102d0be32e87a4fa4456072a5eb40289"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="anna"/>
    </nodes>
    <resources>
      <primitive id="api" class="ocf" provider="rust-task" type="Api"/>
      <primitive id="writer" class="ocf" provider="rust" type="Writer"/>
    </resources>
    <constraints/>
    <rsc_defaults>
      <meta_attributes id="rsc_defaults-meta_attributes">
        <nvpair id="understudy-default-resource-stickiness-1" name="resource-stickiness" value="1"/>
        <nvpair id="understudy-default-migration-threshold-3" name="migration-threshold" value="3"/>
      </meta_attributes>
    </rsc_defaults>
  </configuration>
  <status>
    <node_state id="1" uname="anna" crm-debug-origin="controller" in_ccm="1799559334" crmd="1799559334" join="member" expected="member">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="api" type="Api" class="ocf" provider="rust-task">
            <lrm_rsc_op id="api_last_0" operation_key="api_start_0" operation="start" crm-debug-origin="controller" crm_feature_set="3.20.5" transition-key="3:3:0:512896cd-0afd-86ec-be88-aae1aed17ecd" transition-magic="0:0;3:3:0:512896cd-0afd-86ec-be88-aae1aed17ecd" exit-reason="" on_node="anna" call-id="14" rc-code="0" op-status="0" interval="0" last-rc-change="1799559336" exec-time="0" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
          <lrm_resource id="writer" type="Writer" class="ocf" provider="rust">
            <lrm_rsc_op id="writer_last_0" operation_key="writer_start_0" operation="start" crm-debug-origin="controller" crm_feature_set="3.20.5" transition-key="4:3:0:512896cd-0afd-86ec-be88-aae1aed17ecd" transition-magic="0:0;4:3:0:512896cd-0afd-86ec-be88-aae1aed17ecd" exit-reason="" on_node="anna" call-id="9" rc-code="0" op-status="0" interval="0" last-rc-change="1799559334" exec-time="6" queue-time="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
      <transient_attributes id="1">
        <instance_attributes id="status-1">
          <nvpair id="status-1-.feature-set" name="#feature-set" value="3.16.1"/>
          <nvpair id="status-1-understudy-policy-version" name="understudy-policy-version" value="3"/>
        </instance_attributes>
      </transient_attributes>
    </node_state>
  </status>
</cib>
