// The English and the terms of the field that the search knows. Entries are written in any form, and compared by their stems.

Object.assign(globalThis, {
  searchVocabulary: {
    /** Words that form a question but do not name its subject. */
    stopWords: `a about actually after again all also am an and any anything anyway are as at be because been being best but by can
      cannot could did do does doing done each either else even ever every everything exactly for from get gets getting give go goes going
      got had has have having he her here his how i if in instead into is it its just kind know let like make makes making may me might
      must my need needed needs of on onto or other our please possible really right same see shall she should so some somebody someone
      something still such sure than that the their them then there these they thing things this those to too try us use used uses using
      very via want wants was way we were what when whenever where whether which while who whose will with would you your`,

    /** Words that are frequent in questions and rare in a manual. Their rarity would otherwise give them the most weight. */
    vagueWords: `able across actual allow already always another automatic automatically avoid away bad basic become before between came
      case come correct current currently easy end ensure exist explain find first good happen help keep last later less level look lot
      mean more most much never new next night now number off often old once one only out over own part particular per permanent
      problem proper properly put quite rather recommend safe safely say set several simple single specific take tell temporarily think
      time today turn under until up whole why without work wrong yesterday yet`,

    /** Each line has one word, and then its other spellings and irregular forms. */
    spellings: `failover, fail over, fails over, failed over, failing over
      failback, fail back, fails back, failing back
      switchover, switch over
      takeover, take over, takes over, took over, taking over
      setup, set up, sets up, setting up
      shutdown, shut down, shuts down, shutting down
      backup, back up, backing up, backed up
      rollback, roll back, rolling back, rolled back
      login, log in, sign in, logging in
      timeout, time out, times out, timed out
      hostname, hostnames, host name, host names
      filesystem, filesystems, file system, file systems
      splitbrain, split brain
      vip, vips, virtual ip, virtual ips, floating ip, floating ips, floating address, virtual address, shared ip, cluster ip
      vm, vms, virtual machine, virtual machines
      postgresql, postgres, pgsql
      configuration, config, configs, conf
      email, emails, e mail, mail, mails
      certificate, cert, certs
      kubernetes, k8s
      dotnet, c#, csharp
      two, 2
      three, 3
      hold, held
      lose, lost, loss
      die, dead, dies, died, death
      fail, failure, failures
      run, ran
      send, sent
      leave, left
      freeze, frozen, froze
      write, written, wrote
      choose, chosen
      recover, recovery
      deliver, delivery
      break, broken, broke
      not, don't, doesn't, won't, isn't, can't, didn't, aren't`,

    /** Words that the stemmer would confuse with unrelated ones, such as "contain" and "import". */
    unstemmed: 'container important operator general',

    /** A query's word also finds the others of its line, with less weight. After "word >", the others do not find that word. */
    synonyms: `node host machine server
      member peer box > node
      service resource
      app application program process
      remove delete
      evict decommission retire drop kick > remove
      uninstall purge destroy
      add join
      grow expand extend > add
      replace swap
      fail crash die
      break dead down > fail
      hang freeze stuck unresponsive stall
      stuck pending > blocked wait
      flap bounce > unstable
      restart reboot
      stop shutdown
      disable > stop hold
      unmanage unmanaged pause freeze maintenance > hold
      drain evacuate maintenance > standby
      patch patching kernel > reboot upgrade
      upgrade update
      downgrade revert undo > rollback
      move relocate
      migrate > move import
      migrate convert switch > import
      switchover > promote move
      takeover > failover
      failback return
      prefer preference priority favorite
      pin restrict > only prefer
      colocate colocation together group
      order depend dependency
      clear reset cleanup > clear retry
      manual manually hand
      change modify edit
      validate verify test check lint
      simulate dry preview predict > whatif
      show list view display print
      status health state
      healthcheck probe > check
      log journal journalctl syslog
      audit > history
      debug diagnose troubleshoot > doctor
      alert notify notification alarm
      slack teams pagerduty chat discord mattermost > webhook alert
      hook callback trigger > notify command
      prometheus grafana scrape > metrics
      nagios icinga zabbix > monitor
      gui ui dashboard browser console > web page
      vip > address
      ip address
      nic interface card
      link ring
      redundant > second
      partition split netsplit splitbrain
      fence stonith
      ipmi idrac ilo bmc pdu redfish > fence
      sbd > watchdog
      witness qdevice qnetd arbiter arbitrator tiebreaker
      majority > quorum
      pair two
      timeout timing
      fast quick long speed > time
      latency throughput performance benchmark
      maximum max limit many big large
      size big large
      ram memory
      cpu processor
      wan datacenter geo > site
      firewall port
      encrypt secure security
      tls ssl mtls certificate
      password secret credential
      rotate renew
      permission rbac authorize acl privilege > role access
      authenticate authentication > access login certificate
      user > role
      backup restore
      master primary
      slave standby replica > secondary copy
      database db > postgresql
      disk storage volume
      san iscsi lun lvm > storage
      mount filesystem
      docker podman > container
      kvm qemu libvirt > vm
      haproxy lvs ipvs > balancer
      nginx apache > service systemd
      os distribution distro debian ubuntu rhel
      require requirement prerequisite
      create setup bootstrap
      lock mutex
      acquire take
      leader election
      singleton > leader
      cron scheduled periodic > schedule job
      send broadcast multicast publish
      subscribe listen receive watch
      pubsub topic > group message
      dictionary map
      persist durable store save survive
      partition distribute spread > shard
      mock fake > test
      local laptop > development
      library nuget > sdk package
      dotnet > net sdk
      golang java rust language > grpc
      versus vs difference differ alternative > comparison
      compare comparison`,
  },
});
