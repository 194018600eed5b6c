using System.Text;
using Membership.Keeper.Fencing;
using Membership.Keeper.Installation;
using Membership.KeeperContract;
using Membership.Linux;
using Membership.Namespaces;
using Membership.Settings;

namespace Membership.Keeper.Tests;

/// <summary>Tests the installation of a managed configuration.</summary>
public sealed class InstallTests : IDisposable
{
    private const string Yaml = "membership.yaml";
    private const string Password = "planted-password";
    private const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    private readonly string _folder = Directory.CreateTempSubdirectory("install").FullName;

    public InstallTests() => ResetFolder();

    private ulong? Installed => new ManagedDirectory(PathOf(Yaml)).ReadInstalledVersion()?.Version;

    private string[] SavedAside =>
        [.. Directory.GetFiles(_folder, $"{Yaml}.edited-*").Select(File.ReadAllText).Order(StringComparer.Ordinal)];

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Keeper_installs_the_largest_bundle_without_hello_and_keeps_the_secret_private()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        await using var installer = new FakeDaemonConnection(await KeeperConnection.ConnectAsync(keeper.Directory, default));
        var content = new string('>', KeeperDirectory.InstallBytesMax - Password.Length);
        File.SetUnixFileMode(PathOf(Yaml), OwnerOnly | UnixFileMode.GroupRead | UnixFileMode.OtherRead);

        await installer.Connection.SendAsync(CreateCommand(1, content), default);

        Assert.Null((await installer.WaitForEventAsync<KeeperEvent.InstallResult>()).Error);
        Assert.Equal((content, Password, 1UL), (Read(Yaml), Read("pdu.secret"), Installed));
        Assert.Equal(OwnerOnly | UnixFileMode.GroupRead, File.GetUnixFileMode(PathOf(Yaml)));
        Assert.Equal(OwnerOnly, File.GetUnixFileMode(PathOf("pdu.secret")));
        Assert.Equal(OwnerOnly, File.GetUnixFileMode(PathOf("installed-version")));
        await daemon.Connection.SendAsync(new KeeperCommand.Ping(), default);
        await daemon.WaitForEventAsync<KeeperEvent.Pong>();
        await keeper.WaitForLogAsync("installed version 1");
        Assert.DoesNotContain(Password, keeper.Log, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task File_of_a_node_that_is_not_managed_is_closed_to_other_users_and_a_failure_is_reported()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var installer = new FakeDaemonConnection(await KeeperConnection.ConnectAsync(keeper.Directory, default));
        File.Delete(PathOf("managed"));
        File.SetUnixFileMode(PathOf(Yaml), OwnerOnly | UnixFileMode.GroupRead | UnixFileMode.OtherRead);

        await installer.Connection.SendAsync(new KeeperCommand.RestrictConfiguration(PathOf(Yaml)), default);
        await installer.WaitForEventAsync<KeeperEvent.InstallResult>(static result => result.Error is null);
        await installer.Connection.SendAsync(new KeeperCommand.RestrictConfiguration("/proc/self/status"), default);

        await installer.WaitForEventAsync<KeeperEvent.InstallResult>(static result => result.Error is not null);
        Assert.Equal(OwnerOnly | UnixFileMode.GroupRead, File.GetUnixFileMode(PathOf(Yaml)));
    }

    [Fact]
    public void Interruption_after_any_operation_leaves_the_old_or_the_new_file_and_a_repeat_completes()
    {
        var operations = 0;
        Install(CreateCommand(1, "new"), () => operations++);
        var complete = Snapshot();
        List<(string, string?, string?, ulong?)> states = [];
        for (var last = 1; last <= operations; last++)
        {
            ResetFolder();
            var remaining = last;
            // This exception runs no cleanup, like a kill.
            Assert.Throws<OperationCanceledException>(() => Install(CreateCommand(1, "new"), () =>
            {
                if (--remaining == 0) throw new OperationCanceledException();
            }));
            states.Add((string.Concat(SavedAside), Read("pdu.secret"), Read(Yaml), Installed));

            Install(CreateCommand(1, "new"));
            Assert.Equal(complete, Snapshot());
        }

        Assert.Equal(
            [
                ("", null, "old", null), ("old", null, "old", null), ("old", Password, "old", null), ("old", Password, "new", null),
                ("old", Password, "new", 1),
            ],
            states.Distinct());
    }

    [Fact]
    public void Only_files_that_the_keeper_did_not_install_are_saved_aside()
    {
        Install(CreateCommand(1, "first"));
        Install(CreateCommand(2, "second"));
        File.WriteAllText(PathOf(Yaml), "by hand");
        Install(CreateCommand(3, "third"));

        Assert.Equal(["by hand", "old"], SavedAside);
    }

    [Theory]
    [InlineData("", "not a plain file name")]
    [InlineData("..", "not a plain file name")]
    [InlineData("sub/secret", "not a plain file name")]
    [InlineData("./managed", "not a plain file name")]
    [InlineData("managed\0x", "not a plain file name")]
    [InlineData("managed", "reserved")]
    [InlineData("installed-version", "reserved")]
    [InlineData(".installed-secrets", "reserved")]
    [InlineData(".install-0", "reserved")]
    [InlineData(Yaml, "reserved")]
    [InlineData(Yaml + ".edited-0", "reserved")]
    [InlineData("web.key", "is a key file")]
    public void Bad_secret_name_is_refused(string name, string error) => AssertRefused(error, CreateCommand(1, "new", name));

    [Fact]
    public void Target_of_a_linked_key_file_is_refused() => AssertRefused(
        "is a key file",
        CreateCommand(1, "new", "web.key") with { KeyFiles = [File.CreateSymbolicLink(PathOf("link.key"), "web.key").FullName] });

    [Theory]
    [InlineData(Yaml)]
    [InlineData("managed")]
    [InlineData("installed-version")]
    [InlineData("pdu.secret")]
    public void Symbolic_link_is_refused(string name)
    {
        File.WriteAllText(PathOf("target"), "other");
        File.Delete(PathOf(name));
        File.CreateSymbolicLink(PathOf(name), "target");

        AssertRefused("is a symbolic link", CreateCommand(1, "new"));
    }

    [Fact]
    public void Expired_damaged_or_oversized_request_is_refused()
    {
        AssertRefused("expired", CreateCommand(1, "new") with { Until = LeasePage.MonotonicNowNs });
        AssertRefused("digest", CreateCommand(1, "new") with { Content = [1] });
        AssertRefused("2 MiB", CreateCommand(1, new string('a', KeeperDirectory.InstallBytesMax)));
    }

    [Fact]
    public void Recorded_secret_serves_instead_of_its_file_until_the_next_installation_or_the_end_of_management()
    {
        var path = PathOf("pdu.secret");
        Install(CreateCommand(1, "first"));
        Record(("pdu.secret", "committed", true));
        Assert.Equal("committed", SecretFile.Read(path));
        Assert.Equal(OwnerOnly, File.GetUnixFileMode(PathOf(InstalledSecrets.FileName)));

        File.Delete(path);
        Assert.Equal(("committed", true), (SecretFile.Read(path), InstalledSecrets.Exists(path)));

        Install(CreateCommand(2, "second"));
        Assert.Equal(Password, SecretFile.Read(path));

        Record(("pdu.secret", "committed", true));
        File.Delete(PathOf("managed"));
        Assert.Equal(Password, SecretFile.Read(path));
    }

    [Fact]
    public void Only_an_unedited_file_that_leaves_the_record_is_deleted()
    {
        Install(CreateCommand(1, "first"));
        foreach (var name in (string[])["unused", "kept", "edited", "own"]) File.WriteAllText(PathOf(name), "word");
        File.CreateSymbolicLink(PathOf("link"), "own");
        Record(("unused", "word", true), ("kept", "word", true), ("edited", "old", false), ("link", "word", false), ("gone", "", false));

        Record(("kept", "word", false));

        Assert.Equal([null, "word", "word", "word", "word"], ((string[])["unused", "kept", "edited", "own", "link"]).Select(Read));
    }

    [Fact]
    public void Check_changes_nothing()
    {
        var before = (Snapshot(), Directory.GetLastWriteTimeUtc(_folder));

        Check(100);

        Assert.Equal(before, (Snapshot(), Directory.GetLastWriteTimeUtc(_folder)));
    }

    [Fact]
    public void Directory_without_the_marker_is_refused()
    {
        File.Delete(PathOf("managed"));

        AssertDirectoryRefused("mbr cluster manage");
    }

    [Fact]
    public void Directory_that_others_can_write_to_is_refused()
    {
        File.SetUnixFileMode(_folder, File.GetUnixFileMode(_folder) | UnixFileMode.GroupWrite);

        AssertDirectoryRefused("chmod go-w");
    }

    [NetworkTheory]
    [Trait("Depth", "daemons")]
    [InlineData("managed")]
    [InlineData(".")]
    public void Marker_or_directory_of_another_user_is_refused(string name)
    {
        Assert.Equal(0, FileCalls.ChangeOwner(PathOf(name), 4711, 4711));

        AssertDirectoryRefused("owned by user 4711");
    }

    [NetworkFact]
    [Trait("Depth", "daemons")]
    public void Full_disk_leaves_all_files_unchanged()
    {
        ExternalCommand.Run("mount", "-t", "tmpfs", "-o", "size=1m,mode=700", "tmpfs", _folder);
        try
        {
            ResetFolder();
            Assert.Contains("no room", Assert.Throws<ResourceException>(() => Check(1 << 20)).Message, StringComparison.Ordinal);
            AssertRefused("No space left", CreateCommand(1, new string('a', 1 << 20)));
        }
        finally
        {
            ExternalCommand.Run("umount", "--lazy", _folder);
        }
    }

    [NetworkFact]
    [Trait("Depth", "daemons")]
    public void Read_only_directory_is_refused()
    {
        ExternalCommand.Run("mount", "-o", "bind,ro", _folder, _folder);
        try
        {
            AssertDirectoryRefused("Read-only file system");
        }
        finally
        {
            ExternalCommand.Run("umount", "--lazy", _folder);
        }
    }

    private void AssertDirectoryRefused(string error)
    {
        Assert.Contains(error, Assert.Throws<ResourceException>(() => Check(100)).Message, StringComparison.Ordinal);
        AssertRefused(error, CreateCommand(1, "new"));
    }

    private void AssertRefused(string error, KeeperCommand.Install command)
    {
        var before = Snapshot();
        Assert.Contains(error, Assert.Throws<ResourceException>(() => Install(command)).Message, StringComparison.Ordinal);
        Assert.Equal(before, Snapshot());
    }

    private static void Install(KeeperCommand.Install command, Action? afterOperation = null) =>
        ConfigurationInstallation.Run(command, static _ => { }, afterOperation);

    private void Record(params (string Name, string Text, bool IsInEffect)[] secrets)
    {
        var stamp = Assert.IsType<InstalledVersion>(new ManagedDirectory(PathOf(Yaml)).ReadInstalledVersion());
        var files =
            from secret in secrets
            let content = Encoding.UTF8.GetBytes(secret.Text)
            select (secret.Name, new InstalledSecret(InstalledVersion.DigestOf(content), secret.IsInEffect ? content : null));
        var record = Encoding.UTF8.GetString(new InstalledSecrets(stamp, stamp.BundleDigest, files.ToDictionary()).Format());
        ConfigurationInstallation.ReplaceSecrets(new KeeperCommand.InstallSecrets(PathOf(Yaml), record, long.MaxValue), static _ => { });
    }

    private void Check(long sizeBytes) => ConfigurationInstallation.Check(new KeeperCommand.CheckInstall(PathOf(Yaml), sizeBytes));

    private KeeperCommand.Install CreateCommand(ulong version, string text, string secretName = "pdu.secret")
    {
        var content = Encoding.UTF8.GetBytes(text);
        return new KeeperCommand.Install(
            PathOf(Yaml), new InstalledVersion(version, new string('0', 64), InstalledVersion.DigestOf(content)).Format(), content,
            new Dictionary<string, byte[]> { [secretName] = Encoding.UTF8.GetBytes(Password) }, [PathOf("web.key")], long.MaxValue);
    }

    private void ResetFolder()
    {
        foreach (var file in Directory.GetFiles(_folder)) File.Delete(file);
        File.WriteAllText(PathOf("managed"), "");
        File.WriteAllText(PathOf("web.key"), "key");
        File.WriteAllText(PathOf(Yaml), "old");
    }

    private string Snapshot() => string.Join(
        '\n', Directory.GetFiles(_folder).Order(StringComparer.Ordinal).Select(static file => $"{file}: {File.ReadAllText(file)}"));

    private string? Read(string name) => File.Exists(PathOf(name)) ? File.ReadAllText(PathOf(name)) : null;

    private string PathOf(string name) => Path.Combine(_folder, name);
}
