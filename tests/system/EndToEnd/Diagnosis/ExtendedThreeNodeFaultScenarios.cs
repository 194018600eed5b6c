using static Membership.EndToEnd.Diagnosis.FaultScenario;

namespace Membership.EndToEnd.Diagnosis;

/// <summary>Additional fault scenarios for three-node clusters, which run only in the system tests.</summary>
internal static class ExtendedThreeNodeFaultScenarios
{
    private const string SystemdDropInDirectory = "/etc/systemd/system/membershipd.service.d";
    private const string RestartDaemonCommand = "systemctl daemon-reload; systemctl restart membershipd";

    /// <summary>
    /// The C source of a preload library that puts the daemon's wall clock one hour ahead. The real clock is shared by all hosts and must
    /// not change.
    /// </summary>
    private const string ClockSkewSource = """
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
    public static IReadOnlyList<FaultScenario> HostFaults { get; } =
    [
        new("a host loses power", PowerOff("n3"), "n3", "unreachable") { ManualRepair = PowerOn("n3") },
        new("the host that runs the service loses power", PowerOff("n1"), "n1", "unreachable") { ManualRepair = PowerOn("n1") },
        new(
            "two of three hosts lose power", lab => Task.WhenAll(PowerOff("n1")(lab), PowerOff("n3")(lab)),
            "no quorum") { ExpectsOutage = true, ManualRepair = lab => Task.WhenAll(PowerOn("n1")(lab), PowerOn("n3")(lab)) },
        new("a daemon is frozen", RunOn("n3", "systemctl kill --signal=STOP membershipd"), "n3", "frozen"),
        new(
            "the keeper on the service's node is frozen",
            RunOn("n1", "systemctl kill --signal=STOP membership-keeper")) { RecoversAutomatically = true },
        new(
            "a daemon was killed and fails to restart",
            RunOn(
                "n3",
                "echo 'nodes: none' >>/etc/membership/membership.yaml; systemctl kill --signal=KILL membershipd; "
                + "timeout 60 sh -c 'until systemctl is-failed --quiet membershipd; do sleep 0.2; done'"), "n3",
            "daemon on n3 is not running")
            {
                ManualRepair = RunOn("n3", "sed -i '$d' /etc/membership/membership.yaml"),
                NeedsSuggestedCommand = true,
            },
        new(
            "a cable is unplugged", Do(static lab => lab.PullCable("n3", "eth1")), "Link B", "n3",
            "down") { ManualRepair = Do(static lab => lab.PlugCable("n3")) },
        new(
            "a node receives no packets from one other node",
            RunOn("n1", $"{ThreeNodeFaultScenarios.DropPacketsCommandPrefix} {{ 10.0.0.3, 10.0.1.3 }} drop'"), "n1", "n3",
            "although n2 can reach both") { ManualRepair = RunOn("n1", "nft delete table inet faults") },
        new(
            "a clock is an hour ahead",
            RunOn(
                "n3",
                $"echo '{ClockSkewSource}' | gcc -shared -fPIC -o /usr/sbin/ahead.so -x c -; "
                + $"printf '[Service]\\nEnvironment=LD_PRELOAD=/usr/sbin/ahead.so\\n' >{SystemdDropInDirectory}/clock.conf; "
                + $"{RestartDaemonCommand}"),
            "clock of n3", "ahead")
            {
                ManualRepair = RunOn("n3", $"rm {SystemdDropInDirectory}/clock.conf; {RestartDaemonCommand}"),
            },
    ];

    /// <summary>Faults of services, and forgotten operator commands.</summary>
    public static IReadOnlyList<FaultScenario> ServiceFaults { get; } =
    [
        new(
            "a unit is masked on its current node", RunOn("n1", "systemctl mask web; systemctl kill --signal=KILL web"), "web", "n1",
            "masked") { ExpectedCommand = "systemctl unmask web.service && mbr resource clear web" },
        new("an operator left a node in standby", RunOn("n3", "mbr node standby n3"), "n3", "standby"),
        new("an operator left a resource on hold", RunOn("n3", "mbr resource hold web"), "web", "put on hold"),
        new(
            "an operator left a resource stopped", RunOn("n3", "mbr resource stop web"), "web",
            "stopped by an operator") { ExpectsOutage = true },
        new("a service was also started manually on another node", RunOn("n2", "systemctl start web"), "web is also running on n2"),
        new("a failure was not cleared", RunOn("n1", "systemctl kill --signal=KILL web"), "web", "failed on n1"),
    ];

    /// <summary>Faults in configuration and key files.</summary>
    public static IReadOnlyList<FaultScenario> FileFaults { get; } =
    [
        new(
            "a configuration file has a different resources section",
            RunOn("n2", "sed -i 's/check: 1s/check: 2s/' /etc/membership/membership.yaml"), "file of n2", "differs")
            {
                ManualRepair = RunOn("n2", "sed -i 's/check: 2s/check: 1s/' /etc/membership/membership.yaml"),
                NeedsSuggestedCommand = true,
            },
        new(
            "a configuration file has an error", RunOn("n2", "echo 'timnig: lan' >>/etc/membership/membership.yaml"), "file of n2",
            "has an error") { ManualRepair = RunOn("n2", "sed -i '$d' /etc/membership/membership.yaml"), NeedsSuggestedCommand = true },
        new(
            "a node has the wrong cluster key",
            RunOn(
                "n3",
                "mv /etc/membership/cluster.key /var/lib/; mbr key generate --out /etc/membership/cluster.key; "
                + "systemctl restart membershipd"),
            "n3", "different cluster key")
            {
                ManualRepair = RunOn("n3", "mv /var/lib/cluster.key /etc/membership/"),
                NeedsSuggestedCommand = true,
            },
    ];
}
