using static Membership.EndToEnd.Diagnosis.Way;

namespace Membership.EndToEnd.Diagnosis;

/// <summary>Additional fault scenarios for three-node clusters, which run only in the system tests.</summary>
internal static class MoreWaysOfThree
{
    private const string DropIn = "/etc/systemd/user/membershipd.service.d";
    private const string Anew = "systemctl daemon-reload; systemctl restart membershipd";

    /// <summary>The C source of a preload library that puts the daemon's wall clock one hour ahead. The real clock is shared by all hosts and must not change.</summary>
    private const string HourAhead = """
        #define _GNU_SOURCE
        #include <dlfcn.h>
        #include <time.h>
        int clock_gettime(clockid_t clock, struct timespec *now) {
            int (*real)(clockid_t, struct timespec *) = dlsym(RTLD_NEXT, "clock_gettime");
            int result = real(clock, now);
            if (clock == CLOCK_REALTIME) now->tv_sec += 3600;
            return result;
        }
        """;

    /// <summary>Faults of hosts, daemons and the network.</summary>
    public static IReadOnlyList<Way> Machines { get; } =
    [
        new("a host loses power", Off("n3"), "n3", "unreachable") { Hands = On("n3") },
        new("the host that runs the service loses power", Off("n1"), "n1", "unreachable") { Hands = On("n1") },
        new("two of three hosts lose power", machines => Task.WhenAll(machines.PowerOffAsync("n1"), machines.PowerOffAsync("n3")), "no quorum") { IsOutage = true, Hands = machines => Task.WhenAll(machines.BootAsync("n1"), machines.BootAsync("n3")) },
        new("a daemon is frozen", Typed("n3", "systemctl kill --signal=STOP membershipd"), "n3", "frozen"),
        new("the keeper on the service's node is frozen", Typed("n1", "systemctl kill --signal=STOP membership-keeper")) { MendsItself = true },
        new("a daemon was killed and fails to restart", Typed("n3", "echo 'nodes: none' >>/etc/membership/membership.yaml; systemctl kill --signal=KILL membershipd"), "n3", "daemon on n3 is not running") { Hands = Typed("n3", "sed -i '$d' /etc/membership/membership.yaml"), IsCommandNeeded = true },
        new("a cable is unplugged", Typed(BootedMachines.Switch, "ip link set v3l1 down"), "Link B", "n3", "down") { Hands = Typed(BootedMachines.Switch, "ip link set v3l1 up") },
        new("a node receives no packets from one other node", Typed("n1", $"{WaysOfThree.Deafen} {{ 10.98.0.3, 10.98.1.3 }} drop'"), "n1", "n3", "although n2 can reach both") { Hands = Typed("n1", "nft delete table inet faults") },
        new("a clock is an hour ahead", Typed("n3", $"mkdir {DropIn}; echo '{HourAhead}' | gcc -shared -fPIC -o /usr/sbin/ahead.so -x c -; printf '[Service]\\nEnvironment=LD_PRELOAD=/usr/sbin/ahead.so\\n' >{DropIn}/clock.conf; {Anew}"), "clock of n3", "ahead") { Hands = Typed("n3", $"rm -r {DropIn}; {Anew}") },
    ];

    /// <summary>Faults of services, and forgotten operator commands.</summary>
    public static IReadOnlyList<Way> Services { get; } =
    [
        new("a unit is masked on its current node", Typed("n1", "systemctl mask web; systemctl kill --signal=KILL web"), "web", "n1", "masked"),
        new("an operator left a node in standby", Typed("n3", "mbr node standby n3"), "n3", "standby"),
        new("an operator left a resource on hold", Typed("n3", "mbr resource hold web"), "web", "put on hold"),
        new("an operator left a resource stopped", Typed("n3", "mbr resource stop web"), "web", "stopped by an operator") { IsOutage = true },
        new("a service was also started manually on another node", Typed("n2", "systemctl start web"), "web is also running on n2"),
        new("a failure was not cleared", Typed("n1", "systemctl kill --signal=KILL web"), "web", "failed on n1"),
    ];

    /// <summary>Faults in configuration and key files.</summary>
    public static IReadOnlyList<Way> Files { get; } =
    [
        new("a configuration file has a different resources section", Typed("n2", "sed -i 's/check: 1s/check: 2s/' /etc/membership/membership.yaml"), "file of n2", "differs") { Hands = Typed("n2", "sed -i 's/check: 2s/check: 1s/' /etc/membership/membership.yaml"), IsCommandNeeded = true },
        new("a configuration file has an error", Typed("n2", "echo 'timnig: lan' >>/etc/membership/membership.yaml"), "file of n2", "has an error") { Hands = Typed("n2", "sed -i '$d' /etc/membership/membership.yaml"), IsCommandNeeded = true },
        new("a node has the wrong cluster key", Typed("n3", "mv /etc/membership/cluster.key /var/lib/; mbr key generate --out /etc/membership/cluster.key; systemctl restart membershipd"), "n3", "different cluster key") { Hands = Typed("n3", "mv /var/lib/cluster.key /etc/membership/"), IsCommandNeeded = true },
    ];
}
