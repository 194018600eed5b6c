galaxy_info:
  role_name: membership
  author: Membership project
  description: Creates a managed Membership cluster from the inventory, and applies its configuration.
  license: Apache-2.0
  min_ansible_version: "2.14"
dependencies: []
