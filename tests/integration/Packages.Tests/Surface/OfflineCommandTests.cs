using System.Text.Json;
using Xunit;

namespace Membership.Packages.Tests.Surface;

/// <summary>Configuration files of the last release, and the commands that need no daemon.</summary>
public sealed class OfflineCommandTests : IDisposable
{
    /// <summary>Together they use every key and every keyword value.</summary>
    private static readonly string[] Files = ["every-key", "expected-votes", "ffsplit", "last-man-standing", "two-node"];

    /// <summary>In this order: the first ones make the key and the certificates that the files name.</summary>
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
        foreach (var file in Directory.GetFiles(Product.Data("configuration")))
            File.Copy(file, Path.Combine(_folder, Path.GetFileName(file)));
        File.WriteAllText(Path.Combine(_folder, "secret"), "password\n");
        File.SetUnixFileMode(Path.Combine(_folder, "secret"), UnixFileMode.UserRead);

        Baseline.AssertKept("offline-outputs",
            Commands.SelectMany(line => JsonPaths.OfCommand(_folder, line)).Concat(Files.Select(Digests)));
    }

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    // Nodes of different versions compare these digests.
    private string Digests(string name)
    {
        var output = Product.Output(_folder, $"membershipd --check-config {name}.yaml --effective --json");
        var values = JsonElement.Parse(output).GetProperty("effective");
        return $"{name}.yaml has digests {values.GetProperty("config_digest")} {values.GetProperty("resources_digest")}";
    }
}
