using Membership.Cli.Tests.Docs;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.Packages.Tests.Debian;

/// <summary>
/// Runs pages of the manual, from the installation to the removal of the packages, on three Debian systems without .NET.
/// </summary>
public sealed class DebianPackageTests(ITestOutputHelper output)
{
    private const string Document = "docs/operating/first-cluster.md";
    private static readonly TimeSpan ScriptTimeout = TimeSpan.FromMinutes(20);   // Native compilation takes most of this time.
    private static readonly string[] Names = ["n1", "n2", "n3"];

    [Trait("Depth", "system")]
    [DebootstrapFact]
    public async Task Getting_started_guide_installs_a_cluster_that_fails_over_a_virtual_ip_and_upgrades()
    {
        var sections = MarkdownCommands.ReadBySection(
            await File.ReadAllTextAsync(Path.Combine(ExecutablesUnderTest.RepositoryRoot, Document)));
        var folder = Directory.CreateTempSubdirectory("membership-debian-").FullName;
        try
        {
            var package = Run("packaging/debian/build.sh", Path.Combine(folder, "packages")).Split('\n')[0];
            Run(
                "tests/integration/Packages.Tests/Debian/tree.sh", Path.Combine(folder, "tree"), package,
                Assert.Single(sections["Install"]).Text);
            using var hosts = new DebianTestHosts(folder, Names, output.WriteLine);
            await Task.WhenAll(Names.Select(hosts.BootAsync));

            foreach (var section in sections.TakeWhile(static section => section.Key != "Upgrade and remove").Skip(1))
                foreach (var command in section) hosts.Run(command);

            await FailOverVirtualIpAsync(hosts);
            Upgrade(hosts, sections["Upgrade and remove"]);
        }
        finally
        {
            Directory.Delete(folder, recursive: true);
        }
    }

    [Trait("Depth", "system")]
    [DebootstrapFact]
    public async Task Pacemaker_changes_to_Membership_and_back_with_its_services_running_and_survives_an_upgrade()
    {
        var folder = Directory.CreateTempSubdirectory("membership-debian-").FullName;
        try
        {
            var packages = Run("packaging/debian/build.sh", Path.Combine(folder, "packages")).Split('\n');
            Run("tests/integration/Packages.Tests/Debian/tree.sh", Path.Combine(folder, "tree"), packages[0], PacemakerChangeover.Install);
            File.Copy(packages[1], Path.Combine(folder, "tree/root", Path.GetFileName(packages[1])));
            using var hosts = new DebianTestHosts(folder, Names, output.WriteLine);
            await Task.WhenAll(Names.Select(hosts.BootAsync));

            new PacemakerChangeover(hosts, Names).Run();
        }
        finally
        {
            Directory.Delete(folder, recursive: true);
        }
    }

    // Powers off the host that owns the virtual IP and checks that another host takes it over. The old owner must rejoin by itself after a
    // reboot.
    private static async Task FailOverVirtualIpAsync(DebianTestHosts hosts)
    {
        const string PrintVirtualIpOwner = "until ssh -o ConnectTimeout=5 10.0.0.100 hostname; do sleep 0.1; done";
        var owner = hosts.Run("n1", PrintVirtualIpOwner).Trim();
        var survivor = Names.First(name => name != owner);

        hosts.PowerOff(owner);

        Assert.Contains(hosts.Run(survivor, PrintVirtualIpOwner).Trim(), Names.Where(name => name != owner));
        await hosts.BootAsync(owner);
        hosts.Run(survivor, "until mbr check quorum; do sleep 0.1; done");
    }

    private static void Upgrade(DebianTestHosts hosts, IEnumerable<DocumentCommand> commands)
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

    private string Run(string script, params ReadOnlySpan<string> arguments)
    {
        var (code, printed, error) = ExternalCommand.Execute(
            "env", ScriptTimeout, ["-C", ExecutablesUnderTest.RepositoryRoot, script, .. arguments]);
        output.WriteLine($"{script}\n{printed}{error}");
        Assert.True(code == 0, $"{script} exited with code {code}");
        return string.Join('\n', printed.Split('\n').SkipWhile(static line => !line.StartsWith('/')));
    }

    [AttributeUsage(AttributeTargets.Method)]
    private sealed class DebootstrapFactAttribute : FactAttribute
    {
        public DebootstrapFactAttribute()
        {
            if (NamespaceTestRequirements.DescribeMissing("debootstrap", "gcc", "dpkg-deb", "nsenter", "pgrep") is { } reason)
                Skip = reason;
        }
    }
}
