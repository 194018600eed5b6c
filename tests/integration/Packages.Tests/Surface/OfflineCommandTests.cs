using System.Text.Json;
using Xunit;

namespace Membership.Packages.Tests.Surface;

/// <summary>
/// Tests that the configuration files of earlier releases still load, and that commands that need no daemon keep their output format.
/// </summary>
public sealed class OfflineCommandTests : IDisposable
{
    /// <summary>Configuration files that together use every key and every keyword value of release cafea3b.</summary>
    private static readonly string[] Files = ["every-key", "expected-votes", "ffsplit", "last-man-standing", "two-node"];

    /// <summary>
    /// The commands under test. The order matters: the first three create the key and the certificates that the files refer to.
    /// </summary>
    private static readonly string[] Commands =
    [
        "mbr key generate --out cluster.key --json",
        "mbr ca init --dir tls --json",
        "mbr ca issue node --dir tls --node --san n1 --json",
        "membershipd --witness --check-config witness.yaml",
        "mbr config show every-key.yaml --effective --json",
        "mbr config check two-node.yaml --json",
        "mbr config check witness.yaml --json",
        "mbr node add n4 10.0.0.4 --config last-man-standing.yaml --dry-run --json",
        "mbr node remove n3 --config last-man-standing.yaml --dry-run --json",
        "mbr explain node-lost:n3 --json",
        "mbr explain 6012 --json",
        "mbr status --json",
        "mbr status --no-such-flag --json",
    ];

    private readonly string _folder = Directory.CreateTempSubdirectory("membership-surface-").FullName;

    [Fact]
    public void Configuration_keys_digests_and_JSON_output_stay_the_same()
    {
        CopyFiles("configuration");

        ReleaseBaseline.AssertNothingRemoved("offline-outputs",
            Commands.SelectMany(line => JsonPaths.FromCommand(_folder, line)).Concat(Files.Select(Digests)));
    }

    [Fact]
    public void Keys_and_resource_types_that_release_f49aff1_added_keep_their_digests_and_JSON_output()
    {
        AssertAddedKeysAreKept("f49aff1", "network", "serial-link", "services", "storage");
        ProgramsUnderTest.RunAndGetOutput(_folder, "membershipd --witness --check-config any-cluster.yaml");
    }

    [Fact]
    public void Keys_that_release_4b542a6b_added_keep_their_digests_and_JSON_output() =>
        AssertAddedKeysAreKept("4b542a6b", "network", "services");

    [Fact]
    public void Keys_that_release_e68b6136_added_keep_their_digests_and_JSON_output() => AssertAddedKeysAreKept("e68b6136", "services");

    [Fact]
    public void Keys_that_release_96492a37_added_keep_their_digests_and_JSON_output() => AssertAddedKeysAreKept("96492a37", "services");

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    /// <summary>Checks the configuration files with the keys, keyword values and resource types that a release added.</summary>
    private void AssertAddedKeysAreKept(string release, params string[] files)
    {
        CopyFiles($"{release}/configuration");
        foreach (var command in Commands.Take(3)) ProgramsUnderTest.RunAndGetOutput(_folder, command);

        ReleaseBaseline.AssertNothingRemovedFrom(release, "configuration-outputs", files.SelectMany(name =>
            JsonPaths.FromCommand(_folder, $"membershipd --check-config {name}.yaml --effective --json").Append(Digests(name))));
    }

    private void CopyFiles(string source)
    {
        foreach (var file in Directory.GetFiles(ProgramsUnderTest.GetDataPath(source)))
            File.Copy(file, Path.Combine(_folder, Path.GetFileName(file)));
        File.WriteAllText(Path.Combine(_folder, "secret"), "password\n");
        File.SetUnixFileMode(Path.Combine(_folder, "secret"), UnixFileMode.UserRead);
    }

    // Nodes of different versions compare these digests, so the digests must not change.
    private string Digests(string name)
    {
        var output = ProgramsUnderTest.RunAndGetOutput(_folder, $"membershipd --check-config {name}.yaml --effective --json");
        var values = JsonElement.Parse(output).GetProperty("effective");
        return $"{name}.yaml has digests {values.GetProperty("config_digest")} {values.GetProperty("resources_digest")}";
    }
}
