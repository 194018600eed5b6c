using Membership.Manual;
using Membership.Namespaces;
using Xunit;

namespace Membership.Packages.Tests.Debian;

/// <summary>A Debian root file system with the package installed, from which test hosts boot.</summary>
internal sealed class DebianSystem(Action<string> output) : IDisposable
{
    public const string Debian12 = "bookworm", Debian13 = "trixie";

    private static readonly TimeSpan ScriptTimeout = TimeSpan.FromMinutes(20);   // Native compilation takes most of this time.

    private readonly string _folder = Directory.CreateTempSubdirectory("membership-debian-").FullName;

    /// <summary>Built once. The test classes of one part share a collection, because two builds would disturb each other.</summary>
    private static string? _package;

    public static ILookup<string, ManualCommand> ReadPage(string name) =>
        ManualCommands.ReadBySection(ManualPage.Read(name));

    /// <summary>Builds the system. The packages of the daemon and of the bridge are in root's home folder.</summary>
    /// <param name="install">The command that installs what the hosts need.</param>
    public void Build(string release, string install)
    {
        // MEMBERSHIP_DEB names a package that was built earlier.
        var package = _package ??= Environment.GetEnvironmentVariable("MEMBERSHIP_DEB")
            ?? Run("packaging/debian/build.sh", Path.Combine(ExecutablesUnderTest.RepositoryRoot, ".build/test-packages")).Split('\n')[0];
        Run("tests/integration/Packages.Tests/Debian/tree.sh", release, Path.Combine(_folder, "tree"), package, install);
        foreach (var bridge in Directory.GetFiles(Path.GetDirectoryName(package)!, "membership-corosync_*.deb"))
            File.Copy(bridge, Path.Combine(_folder, "tree/root", Path.GetFileName(bridge)));
    }

    /// <summary>Boots hosts with empty disks, and runs a test on them.</summary>
    public async Task OnFreshHostsAsync(string[] names, Func<DebianTestHosts, Task> test)
    {
        using var hosts = new DebianTestHosts(Path.Combine(_folder, "tree"), names, output);
        await Task.WhenAll(names.Select(hosts.BootAsync));
        await test(hosts);
    }

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    private string Run(string script, params ReadOnlySpan<string> arguments)
    {
        var (code, printed, error) = ExternalCommand.Execute(
            "env", ScriptTimeout, ["-C", ExecutablesUnderTest.RepositoryRoot, script, .. arguments]);
        output($"{script}\n{printed}{error}");
        Assert.True(code == 0, $"{script} exited with code {code}");
        return string.Join('\n', printed.Split('\n').SkipWhile(static line => !line.StartsWith('/')));
    }
}
