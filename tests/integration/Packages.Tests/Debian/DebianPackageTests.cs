using Membership.Cli.Tests.Docs;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.Packages.Tests.Debian;

/// <summary>Runs docs/operating/first-cluster.md, from the installation to the removal of the package, on three Debian systems without .NET.</summary>
public sealed class DebianPackageTests(ITestOutputHelper output)
{
    private const string Document = "docs/operating/first-cluster.md";
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(20);   // Native compilation takes most of this time.
    private static readonly string[] Names = ["n1", "n2", "n3"];

    [Trait("Depth", "system")]
    [DebootstrapFact]
    public async Task A_cluster_is_installed_from_the_package_serves_an_address_loses_a_node_and_is_upgraded_as_written()
    {
        var sections = MarkdownCommands.BySection(await File.ReadAllTextAsync(Path.Combine(DaemonProgram.RepositoryRoot, Document)));
        var folder = Directory.CreateTempSubdirectory("membership-debian-").FullName;
        try
        {
            var package = Run("packaging/debian/build.sh", Path.Combine(folder, "packages")).Split('\n')[0];
            Run("tests/integration/Packages.Tests/Debian/tree.sh", Path.Combine(folder, "tree"), package, Assert.Single(sections["Install"]).Text);
            using var machines = new DebianMachines(folder, Names, output.WriteLine);
            await Task.WhenAll(Names.Select(machines.BootAsync));

            foreach (var section in sections.TakeWhile(static section => section.Key != "Upgrade and remove").Skip(1))
                foreach (var command in section) machines.Type(command);

            await LoseOwnerAsync(machines);
            Upgrade(machines, sections["Upgrade and remove"]);
        }
        finally
        {
            Directory.Delete(folder, recursive: true);
        }
    }

    // Powers off the host that owns the virtual IP and checks that another host takes it over. The old owner must rejoin by itself after a reboot.
    private static async Task LoseOwnerAsync(DebianMachines machines)
    {
        const string WhoAnswers = "until ssh -o ConnectTimeout=5 10.0.0.100 hostname; do sleep 0.1; done";
        var owner = machines.Type("n1", WhoAnswers).Trim();
        var witness = Names.First(name => name != owner);

        machines.PowerOff(owner);

        Assert.Contains(machines.Type(witness, WhoAnswers).Trim(), Names.Where(name => name != owner));
        await machines.BootAsync(owner);
        machines.Type(witness, "until mbr check quorum; do sleep 0.1; done");
    }

    private static void Upgrade(DebianMachines machines, IEnumerable<DocumentCommand> commands)
    {
        const string Daemon = "systemctl show --property MainPID,NRestarts,ActiveState membershipd";
        const string State = "ls -A /var/lib/membership";
        foreach (var name in Names) machines.Type(name, "systemctl show --property NRestarts membershipd | grep -x NRestarts=0");
        machines.Type("n2", Newer);
        var (before, others) = (machines.Type("n2", Daemon), machines.Type("n1", Daemon));

        foreach (var command in commands)
        {
            machines.Type(command);
            if (command.Text.StartsWith("apt remove", StringComparison.Ordinal)) Assert.NotEqual("", machines.Type("n3", State));
        }

        var after = machines.Type("n2", Daemon);
        Assert.NotEqual(before, after);
        Assert.Equal(before.Split('\n')[1..], after.Split('\n')[1..]);   // Only the process ID has changed: a restart, but no crash.
        Assert.Equal(others, machines.Type("n1", Daemon));
        Assert.Contains("left the cluster after", machines.Type("n2", "journalctl --no-pager --unit membershipd"), StringComparison.Ordinal);
        machines.Type("n3", "! test -e /var/lib/membership && ! pgrep membershipd && ! command -v mbr && test -e /etc/membership/web.key");
    }

    /// <summary>A script that rebuilds the package with a higher version, as the next commit would.</summary>
    private const string Newer = """
        dpkg-deb --raw-extract membership_*.deb newer && rm membership_*.deb &&
        sed -i 's/^Version: .*/&1/' newer/DEBIAN/control &&
        dpkg-deb --build -Znone newer membership_newer.deb
        """;

    private string Run(string script, params ReadOnlySpan<string> arguments)
    {
        var (code, printed, error) = Command.Execute("env", Limit, ["-C", DaemonProgram.RepositoryRoot, script, .. arguments]);
        output.WriteLine($"{script}\n{printed}{error}");
        Assert.True(code == 0, $"{script} exited with code {code}");
        return string.Join('\n', printed.Split('\n').SkipWhile(static line => !line.StartsWith('/')));
    }

    [AttributeUsage(AttributeTargets.Method)]
    private sealed class DebootstrapFactAttribute : FactAttribute
    {
        public DebootstrapFactAttribute()
        {
            if (Requirements.Missing("debootstrap", "gcc", "dpkg-deb", "nsenter", "pgrep") is { } reason) Skip = reason;
        }
    }
}
