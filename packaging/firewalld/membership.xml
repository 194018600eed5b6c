<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>Membership node</short>
  <description>Traffic between the nodes of a Membership cluster, and the join of a new node or witness.</description>
  <port protocol="udp" port="5405"/>
  <port protocol="tcp" port="5405"/>
  <port protocol="tcp" port="5406"/>
</service>
