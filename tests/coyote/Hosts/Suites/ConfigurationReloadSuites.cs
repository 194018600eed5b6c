using System.Globalization;
using System.Security.Cryptography;
using Membership.Configuration;
using Membership.Daemon.Configuration;
using Membership.Daemon.Infrastructure;
using Membership.Exploration.Hosts.Daemons;
using Membership.Exploration.Hosts.Steering;
using Membership.Explorer;
using Membership.Links;
using Proto = Membership.V1;

namespace Membership.Exploration.Hosts.Suites;

/// <summary>Explores key rotation by overlapping configuration reloads, while another node leaves or crashes and then rejoins.</summary>
/// <remarks>
/// Safety: the daemon uses the keys that it reports, and a reload that reports success has applied the keys.
/// Liveness: every reload completes, and nodes that have a key in common form one view.
/// </remarks>
internal static class ConfigurationReloadSuites
{
    private const string KeyFileName = "k";

    /// <summary>
    /// Runs two overlapping reloads on one daemon, with a change of the key file between them, while the other node leaves or crashes.
    /// </summary>
    public static void DuringViewChange(IExploration exploration)
    {
        var folder = Directory.CreateTempSubdirectory("membership-exploration-");
        try
        {
            DeterministicRuntime.Run(exploration, world => DuringViewChangeAsync(world, folder.FullName));
        }
        finally
        {
            folder.Delete(recursive: true);
        }
    }

    private static async Task DuringViewChangeAsync(DeterministicRuntime world, string folder)
    {
        var network = new MemoryNetwork(world);
        IReadOnlyList<ClusterKey> keys = [new(1, true, CreateKey(1))];
        InMemoryDaemon[] nodes = [new(network, 1, 2, keys: keys), new(network, 2, 2, keys: keys)];
        await world.RunInOrderUntilAsync(() => nodes[0].MemberCount == 2 && nodes[1].MemberCount == 2, "a view with both nodes");
        var running = WriteConfiguration(folder, "1 active " + CreateBase64Key(1));
        var driver = new ConfigurationDriver(
            new(running.FilePath, folder), new(running, running.Nodes[0]), null, new CurrentConfiguration(running));
        var reload = new ConfigurationReloader(nodes[0].Host, driver, keys);

        List<Proto.ReloadResponse> responses = [];
        var leaving = world.StartActor("view change", async () =>
        {
            if (world.ChooseBoolean()) nodes[1].Kill();
            else await nodes[1].StopAsync();
        });
        var first = StartReload("first reload", "1 active " + CreateBase64Key(1), "2 accepted " + CreateBase64Key(2));
        var second = StartReload("second reload", "1 accepted " + CreateBase64Key(1), "2 active " + CreateBase64Key(2));
        await first;
        await second;
        await leaving;
        world.AssertOrFailIteration(
            responses.Count == 2 && responses.TrueForAll(result => result.Applied && result.Mistakes.Count == 0),
            "a reload of valid files must be applied");

        await world.Time.Delay(TimeSpan.FromSeconds(2));   // long enough for the node to send a hello with the active key
        var dryRun = await reload.RunAsync(apply: false, CancellationToken.None);
        world.AssertOrFailIteration(dryRun.Mistakes.Count == 0, "the configuration and key files must be valid");
        var keyIdInUse = await nodes[0].Host.QueryAsync(_ => (int)nodes[0].Transport.LastKeyId, CancellationToken.None);
        var reportsKeysMatch = dryRun.Differences.All(difference => difference.What != "keys");
        world.AssertOrFailIteration(
            keyIdInUse == reload.Keys.Single(key => key.Active).Id,
            $"a successful reload must activate the keys that it reports, but node 1 encrypts with key {keyIdInUse}");
        world.AssertOrFailIteration(
            reportsKeysMatch == (keyIdInUse == ParseActiveKeyId(File.ReadAllText(Path.Combine(folder, KeyFileName)))),
            "the daemon must report a key difference exactly when it does not use the key file's active key");
        var restartedNode = new InMemoryDaemon(
            network, 2, 2, incarnation: 2,
            keys: [new ClusterKey(1, keyIdInUse == 1, CreateKey(1)), new ClusterKey(2, keyIdInUse == 2, CreateKey(2))]);
        await world.RunInOrderUntilAsync(
            () => nodes[0].MemberCount == 2 && restartedNode.MemberCount == 2, "a view with both nodes, using the new keys");
        await restartedNode.StopAsync();
        await nodes[0].StopAsync();

        Task StartReload(string name, params string[] keys) => world.StartActor(name, async () =>
        {
            WriteKeys(folder, keys);
            responses.Add(await reload.RunAsync(apply: true, CancellationToken.None));
        });
    }

    private static ClusterConfiguration WriteConfiguration(string folder, params string[] keys)
    {
        var file = Path.Combine(folder, "m.yaml");
        File.WriteAllText(
            file,
            $"cluster: web\nkey_file: {KeyFileName}\ntiming: lan\nnodes:\n  - {{ name: n1, id: 1, links: [\"127.0.0.1:5405\"] }}\n"
            + $"  - {{ name: n2, id: 2, links: [\"127.0.0.2:5405\"] }}\n");
        WriteKeys(folder, keys);
        return ConfigurationReader.ReadFile(file, "n1").Configuration
            ?? throw new InvalidOperationException("the suite's own configuration file is invalid");
    }

    private static void WriteKeys(string folder, string[] keys)
    {
        var file = Path.Combine(folder, KeyFileName);
        File.WriteAllLines(file, keys);
        File.SetUnixFileMode(file, UnixFileMode.UserRead | UnixFileMode.UserWrite);
    }

    private static int ParseActiveKeyId(string text) =>
        int.Parse(
            text.Split('\n').Single(line => line.Contains("active", StringComparison.Ordinal)).Split(' ')[0], CultureInfo.InvariantCulture);

    private static byte[] CreateKey(byte keyId) => SHA256.HashData([keyId]);

    private static string CreateBase64Key(byte keyId) => Convert.ToBase64String(CreateKey(keyId));
}
