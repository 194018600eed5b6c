// The English and the terms of the field that the search knows. Entries are written in any form, and compared by their stems.

Object.assign(globalThis, {
  searchVocabulary: {
    /** Words that form a question but do not name its subject. */
    stopWords: `a about actually after again all also although am an and any anybody anyone anything anyway anywhere are around as at be
      because been being best but by can cannot could did do does doing done during each either else even ever every everyone everything
      exactly for from get gets getting give go goes going got had has have having he hello her here hi his how however i if in instead
      into is it its itself just kind know let like make makes making may maybe me might mine must my myself need needed needs of on onto
      or other our ours perhaps please possible really right same see shall she should since so some somebody somehow someone something
      sometimes somewhere still such suppose supposed sure than thanks that the their them themselves then there these they thing things
      this those though to too try unless upon us use used uses using very via want wants was way we were what when whenever where whether
      which while who whose will with within would you your`,

    /** Words that are frequent in questions and rare in a manual. Their rarity would otherwise give them the most weight. */
    vagueWords: `able across actual allow already always another ask automatic automatically avoid away bad basic become before believe
      between big bring buy call came case chance come consider control correct current currently deal decide different easy end ensure
      entire exist expect explain extra few find fine first fit flag good great guess handle happen help idea include inside involve keep
      last later learn less level little longer look lot main matter mean membership more most much never new next night no normal not now
      number off often ok old once one only option out outside over own part particular per permanent place point problem proper properly
      provide put quite rather real reason recommend safe safely say seem set several show simple single small special specific step
      suddenly take team tell temporarily think time today turn type typical under understand until up usual various whole why without
      wonder work wrong yesterday yet`,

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
      ha, highly available, high availability
      plaintext, plain text, clear text
      datacenter, datacenters, data center, data centers, data centre, data centres
      distro, distros, linux distribution, linux distributions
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
      show, shown
      take, took, taken
      keep, kept
      find, found
      hang, hung
      build, built
      rebuild, rebuilt
      install, installation
      notify, notification, notifications
      add, addition
      remove, removal
      expire, expiry
      acquire, acquisition
      big, bigger, biggest
      large, larger, largest
      fast, faster, fastest, quick, quicker, quickly
      slow, slower, slowly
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
    unstemmed: 'container important operator general production completion',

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
      one single
      instance process replica pod > instance process
      change modify edit
      validate verify test check lint
      simulate dry preview predict > whatif
      show list view display print
      status health state
      healthcheck probe > check
      log journal journalctl syslog
      audit > history
      debug diagnose troubleshoot > doctor
      alert notify alarm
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
      fast long speed > time
      latency throughput performance benchmark
      maximum max limit many big large
      size big large
      ram memory
      cpu processor
      wan datacenter geo > site
      firewall port
      encrypt secure security
      plaintext cleartext unencrypted sniff > encrypt
      repair hardware > maintenance replace
      offline unreachable missing absent
      active owner > owner run
      software > package
      sms > alert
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
      os centos rocky alma suse > distro rhel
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
