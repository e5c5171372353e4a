<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>Understudy</short>
  <description>The default ports of an Understudy cluster: eight links of the ring (UDP 5405 to 5412), joins (TCP 5405), the arbiter (5403), remote nodes (3121) and health checks for load balancers (7681).</description>
  <port protocol="udp" port="5405-5412"/>
  <port protocol="tcp" port="5405"/>
  <port protocol="tcp" port="5403"/>
  <port protocol="tcp" port="3121"/>
  <port protocol="tcp" port="7681"/>
</service>
