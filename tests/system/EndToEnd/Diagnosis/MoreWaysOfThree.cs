using static Membership.EndToEnd.Diagnosis.Way;

namespace Membership.EndToEnd.Diagnosis;

/// <summary>Further ways to break three machines, for the system tests.</summary>
internal static class MoreWaysOfThree
{
    private const string DropIn = "/etc/systemd/user/membershipd.service.d";
    private const string Anew = "systemctl daemon-reload; systemctl restart membershipd";

    /// <summary>The clock of the machine is that of all others here, and stays as it is: only the daemon reads another time.</summary>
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

    /// <summary>Of machines, and what is between them.</summary>
    public static IReadOnlyList<Way> Machines { get; } =
    [
        new("a machine has no power", Off("n3"), "n3", "unreachable") { Hands = On("n3") },
        new("the machine of the service has no power", Off("n1"), "n1", "unreachable") { Hands = On("n1") },
        new("two of three machines have no power", machines => Task.WhenAll(machines.PowerOffAsync("n1"), machines.PowerOffAsync("n3")), "no quorum") { IsOutage = true, Hands = machines => Task.WhenAll(machines.BootAsync("n1"), machines.BootAsync("n3")) },
        new("a daemon is frozen", Typed("n3", "systemctl kill --signal=STOP membershipd"), "n3", "frozen"),
        new("the keeper of the service is frozen", Typed("n1", "systemctl kill --signal=STOP membership-keeper")) { MendsItself = true },
        new("a daemon was killed and does not start", Typed("n3", "echo 'nodes: none' >>/etc/membership/membership.yaml; systemctl kill --signal=KILL membershipd"), "n3", "no daemon") { Hands = Typed("n3", "sed -i '$d' /etc/membership/membership.yaml"), IsCommandNeeded = true },
        new("a cable is pulled", Typed(BootedMachines.Switch, "ip link set v3l1 down"), "Link B", "n3", "down") { Hands = Typed(BootedMachines.Switch, "ip link set v3l1 up") },
        new("a machine does not hear another", Typed("n1", $"{WaysOfThree.Deafen} {{ 10.98.0.3, 10.98.1.3 }} drop'"), "n1", "n3", "hear") { Hands = Typed("n1", "nft delete table inet faults") },
        new("a clock is an hour ahead", Typed("n3", $"mkdir {DropIn}; echo '{HourAhead}' | gcc -shared -fPIC -o /usr/sbin/ahead.so -x c -; printf '[Service]\\nEnvironment=LD_PRELOAD=/usr/sbin/ahead.so\\n' >{DropIn}/clock.conf; {Anew}"), "clock of n3", "ahead") { Hands = Typed("n3", $"rm -r {DropIn}; {Anew}") },
    ];

    /// <summary>Of services, and of what operators do with them.</summary>
    public static IReadOnlyList<Way> Services { get; } =
    [
        new("a unit is masked where it ran", Typed("n1", "systemctl mask web; systemctl kill --signal=KILL web"), "web", "n1", "masked"),
        new("an operator has forgotten a standby", Typed("n3", "mbr node standby n3"), "n3", "standby"),
        new("an operator has forgotten a hold", Typed("n3", "mbr resource hold web"), "web", "held"),
        new("an operator has forgotten a stop", Typed("n3", "mbr resource stop web"), "web", "stopped by an operator") { IsOutage = true },
        new("a service runs on another machine too", Typed("n2", "systemctl start web"), "web also runs on n2"),
        new("a failure was not cleared", Typed("n1", "systemctl kill --signal=KILL web"), "web", "failed on n1"),
    ];

    /// <summary>Of files that are not as they should be.</summary>
    public static IReadOnlyList<Way> Files { get; } =
    [
        new("a file describes other services", Typed("n2", "sed -i 's/check: 1s/check: 2s/' /etc/membership/membership.yaml"), "file of n2", "differs") { Hands = Typed("n2", "sed -i 's/check: 2s/check: 1s/' /etc/membership/membership.yaml"), IsCommandNeeded = true },
        new("a file has a mistake", Typed("n2", "echo 'timnig: lan' >>/etc/membership/membership.yaml"), "file of n2", "mistake") { Hands = Typed("n2", "sed -i '$d' /etc/membership/membership.yaml"), IsCommandNeeded = true },
        new("a machine has another key", Typed("n3", "mv /etc/membership/cluster.key /var/lib/; mbr key generate --out /etc/membership/cluster.key; systemctl restart membershipd"), "n3", "another key") { Hands = Typed("n3", "mv /var/lib/cluster.key /etc/membership/"), IsCommandNeeded = true },
    ];
}
