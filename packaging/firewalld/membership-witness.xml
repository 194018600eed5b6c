<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>Membership witness</short>
  <description>Connections from the nodes of Membership clusters to their witness.</description>
  <port protocol="tcp" port="5403"/>
</service>
