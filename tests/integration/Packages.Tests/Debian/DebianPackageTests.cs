using Membership.Manual;
using Xunit;
using Xunit.Abstractions;
using static Membership.Packages.Tests.Debian.DebianSystem;

namespace Membership.Packages.Tests.Debian;

/// <summary>
/// Runs pages of the manual, from the installation to the removal of the packages, on three Debian systems without .NET.
/// </summary>
public sealed class DebianPackageTests(ITestOutputHelper output)
{
    private const string PrintVirtualIpOwner = "until ssh -o ConnectTimeout=5 10.0.0.100 hostname; do sleep 0.1; done";
    private const string FetchPage = @"(exec 3<>/dev/tcp/10.0.0.100/80 && printf 'GET / HTTP/1.0\r\n\r\n' >&3 && grep 'to nginx' <&3)";
    private static readonly string[] Names = ["n1", "n2", "n3"];

    [Trait("Depth", "system")]
    [DebootstrapFact]
    public async Task Setup_guides_install_clusters_that_fail_over_a_virtual_ip_and_upgrade()
    {
        var sections = ReadPage("guide/first-cluster.md");
        using var system = new DebianSystem(output.WriteLine);
        system.Build(Debian12, Assert.Single(sections["Install"]).Text);

        await system.OnFreshHostsAsync(Names, hosts => FollowTutorialAsync(hosts, sections));
        await system.OnFreshHostsAsync(["n1", "n2", "witness"], hosts => SetUpPairWithWitnessAsync(hosts, sections));
        await system.OnFreshHostsAsync(Names, FollowManualSetupAsync);
    }

    [Trait("Depth", "system")]
    [DebootstrapFact]
    public async Task Pacemaker_changes_to_Membership_and_back_with_its_services_running_and_survives_an_upgrade()
    {
        using var system = new DebianSystem(output.WriteLine);
        system.Build(Debian12, PacemakerChangeover.Install);

        await system.OnFreshHostsAsync(Names, static hosts => Task.Run(new PacemakerChangeover(hosts, Names).Run));
    }

    private static async Task FollowTutorialAsync(DebianTestHosts hosts, ILookup<string, ManualCommand> sections)
    {
        var steps = sections.Where(static section => char.IsDigit(section.Key[0])).ToList();
        var setup = steps.Take(3).SelectMany(static section => section).ToList();
        Assert.Equal(6, setup.Sum(static command => command.Machines.Count));
        Assert.All(setup, static command => Assert.Matches("^mbr (cluster|resource add) [^;&|]+$", command.Text));

        await hosts.TypeAsync(setup);

        foreach (var name in Names) hosts.Run(name, $"{FetchPage} && mbr quorum status | grep '3 of 3 votes'");
        await hosts.TypeAsync(steps.Skip(3).SelectMany(static section => section));
        await FailOverVirtualIpAsync(hosts);
        var owner = hosts.Run("n1", PrintVirtualIpOwner).Trim();
        hosts.Run(owner, $"systemctl stop nginx; until {FetchPage} 2>/dev/null; do sleep 0.5; done; systemctl start nginx");
        Upgrade(hosts, sections["Upgrade and remove"]);
    }

    private static async Task SetUpPairWithWitnessAsync(DebianTestHosts hosts, ILookup<string, ManualCommand> tutorial)
    {
        await hosts.TypeAsync(
        [
            .. tutorial["1. Create the cluster"], .. tutorial["2. Add two nodes"].Take(2),
            .. ReadPage("guide/changing.md")["Add a witness"],
            .. tutorial["3. Add a virtual IP"],
        ]);
        await FailOverVirtualIpAsync(hosts);
    }

    private static async Task FollowManualSetupAsync(DebianTestHosts hosts)
    {
        var steps = ReadPage("recipes/manual-setup.md").Where(static section => char.IsDigit(section.Key[0]));
        await hosts.TypeAsync(steps.SelectMany(static section => section));

        hosts.Run("n1", $"{PrintVirtualIpOwner}; {FetchPage}");
        Assert.All(Names, name => Assert.Equal("membership.yaml\nweb.key\n", hosts.Run(name, "ls -A /etc/membership")));
    }

    // Powers off the host that owns the virtual IP and checks that another host takes it over. The old owner must rejoin by itself after a
    // reboot.
    internal static async Task FailOverVirtualIpAsync(DebianTestHosts hosts)
    {
        var owner = hosts.Run("n1", PrintVirtualIpOwner).Trim();
        var survivor = Names.First(name => name != owner);

        hosts.PowerOff(owner);

        Assert.Contains(hosts.Run(survivor, PrintVirtualIpOwner).Trim(), Names.Where(name => name != owner));
        await hosts.BootAsync(owner);
        hosts.Run(survivor, "until mbr check quorum; do sleep 0.1; done");
    }

    private static void Upgrade(DebianTestHosts hosts, IEnumerable<ManualCommand> commands)
    {
        const string ShowDaemonState = "systemctl show --property MainPID,NRestarts,ActiveState membershipd";
        const string ListStateDirectory = "ls -A /var/lib/membership";
        foreach (var name in Names) hosts.Run(name, "systemctl show --property NRestarts membershipd | grep -x NRestarts=0");
        hosts.Run("n2", BuildNewerPackage);
        var (before, others) = (hosts.Run("n2", ShowDaemonState), hosts.Run("n1", ShowDaemonState));

        foreach (var command in commands)
        {
            hosts.Run(command);
            if (command.Text.StartsWith("apt remove", StringComparison.Ordinal)) Assert.NotEqual("", hosts.Run("n3", ListStateDirectory));
        }

        var after = hosts.Run("n2", ShowDaemonState);
        Assert.NotEqual(before, after);
        Assert.Equal(before.Split('\n')[1..], after.Split('\n')[1..]);   // Only the process ID has changed: a restart, but no crash.
        Assert.Equal(others, hosts.Run("n1", ShowDaemonState));
        Assert.Contains("left the cluster after", hosts.Run("n2", "journalctl --no-pager --unit membershipd"), StringComparison.Ordinal);
        hosts.Run("n3", "! test -e /var/lib/membership && ! pgrep membershipd && ! command -v mbr && test -e /etc/membership/web.key");
    }

    /// <summary>A script that rebuilds the package with a higher version, as the next commit would.</summary>
    private const string BuildNewerPackage = """
        dpkg-deb --raw-extract membership_*.deb newer && rm membership_*.deb &&
        sed -i 's/^Version: .*/&1/' newer/DEBIAN/control &&
        dpkg-deb --build -Znone newer membership_newer.deb
        """;
}
