using System.Security.Cryptography;
using Membership.Daemon.Configuration;
using Membership.Daemon.Ring;
using Membership.Failover;
using Membership.Links;
using Proto = Membership.V1;

namespace Membership.Daemon.Reconfiguration;

/// <summary>Describes what a reload applied without a restart.</summary>
/// <param name="InUse">The keys now in use. A concurrent reload may have replaced them since.</param>
/// <param name="Exchanged">The keys that this reload installed; null if it left the keys unchanged.</param>
/// <param name="File">The parsed configuration file, or its errors.</param>
internal sealed record Reloaded(IReadOnlyList<ClusterKey> InUse, IReadOnlyList<ClusterKey>? Exchanged, ConfigurationResult File);

/// <summary>Reloads the configuration and key files and reports how they differ from the running settings. On request it installs the keys and roles, and announces the file's nodes, votes, quorum and timing settings to the cluster.</summary>
/// <param name="host">The ring thread, which receives the keys.</param>
/// <param name="running">The configuration that the daemon started with.</param>
/// <param name="node">The local node's name.</param>
/// <param name="keys">The keys that the daemon started with.</param>
/// <param name="current">The cluster's active configuration.</param>
/// <param name="applied">Applies the other settings that can change at run time.</param>
internal sealed class ConfigurationReload(
    RingHost host, ClusterConfiguration running, string node, IReadOnlyList<ClusterKey> keys, CurrentConfiguration current, Action<Reloaded>? applied = null)
{
    private const int MessageMax = 1000;   // the maximum length of one error message, in characters

    private IReadOnlyList<ClusterKey> _keys = keys;
    private ClusterConfiguration? _file;   // null until the first successful reload
    private int _reads;

    /// <summary>The configuration file as of its last read without errors.</summary>
    public ClusterConfiguration File => Volatile.Read(ref _file) ?? running;

    /// <summary>The number of times that the files have been read in order to apply them.</summary>
    public int Reads => Volatile.Read(ref _reads);

    /// <summary>The names of the changed settings that take effect only after this daemon restarts.</summary>
    public IReadOnlyList<string> Waiting =>
    [
        .. Differences(File).Where(difference => difference.NeedsRestart && (difference.RestartOf.Length == 0 || difference.RestartOf == node)).Select(static difference => difference.What),
        .. running.Resources.Count == 0 && File.Resources.Count > 0 ? ["resources"] : Array.Empty<string>(),
        .. !running.NeedsKeeper && File.NeedsKeeper && File.Resources.Count == 0 ? ["fence"] : Array.Empty<string>(),
    ];

    /// <summary>The path of the key file.</summary>
    public string KeysFrom => running.KeyFile;

    /// <summary>The keys in use.</summary>
    public IReadOnlyList<ClusterKey> Keys => Volatile.Read(ref _keys);

    /// <summary>Runs an operator's reload or dry run. Returns the errors, the differences and whether the files were applied. Nothing is applied if any file has an error.</summary>
    /// <exception cref="RingStoppedException">The ring thread has stopped.</exception>
    public async Task<Proto.ReloadResponse> RunAsync(bool apply, CancellationToken cancellationToken)
    {
        var (file, response) = await ReadAsync(cancellationToken);
        var keyFile = (file.Configuration ?? running).KeyFile;
        var keys = ReadKeys(keyFile, out var mistakes);
        response.Mistakes.Add(mistakes.Select(Mistake));
        if (keys is not null && await WhyCutOffAsync(keyFile, keys, cancellationToken) is { } cut) response.Mistakes.Add(Mistake(cut));
        if (keys is not null && Difference(Keys, keys) is { } difference)
        {
            difference.NeedsRestart = keyFile != running.KeyFile;
            response.Differences.Add(difference);
        }
        if (!apply || response.Mistakes.Count > 0 || keyFile != running.KeyFile) return response;
        await ApplyAsync(keys, cancellationToken);
        response.Applied = true;
        return response;
    }

    /// <summary>Applies the files; every reload goes through here. Installs the keys and the roles, then announces the configuration file or its first error to the cluster,
    /// so that <c>mbr config diff</c> on any node shows which node is holding up a change.</summary>
    /// <param name="keys">The keys from a valid key file, or null to keep the current ones. They are installed even if the configuration file has errors.</param>
    /// <param name="cancellationToken">Cancels the wait. The reload may then be partly applied.</param>
    /// <exception cref="RingStoppedException">The ring thread has stopped.</exception>
    public async Task<Proto.ReloadResponse> ApplyAsync(IReadOnlyList<ClusterKey>? keys, CancellationToken cancellationToken)
    {
        var cut = keys is null ? null : await WhyCutOffAsync(running.KeyFile, keys, cancellationToken);
        if (cut is not null) keys = null;
        if (keys is not null) await ExchangeAsync(keys, cancellationToken);
        var (result, response) = await ReadAsync(cancellationToken);
        applied?.Invoke(new Reloaded(Keys, keys, result));
        var file = result.Configuration;
        if (file is not null) Volatile.Write(ref _file, file);
        Interlocked.Increment(ref _reads);
        if (cut is not null) response.Mistakes.Add(Mistake(cut));
        var problem = response.Mistakes.Count == 0 ? "" : response.Mistakes[0].Message;
        await host.ActAsync(
            loop =>
            {
                if (file is not null)
                {
                    current.Value = current.Value.WithPowerOf(file);   // fence device settings need no agreement from other nodes
                    loop.Node.OnPowerPlan(loop.Now, current.Value.PowerPlan(running.Find(node)!.Id), loop);   // the daemon started as this node, so the node exists
                }

                loop.Node.OnFileRead(loop.Now, file?.Electorate, problem, file?.Resources, loop);
            },
            cancellationToken);
        return response;
    }

    /// <summary>Reads a key file. Returns null if it has errors.</summary>
    public static IReadOnlyList<ClusterKey>? ReadKeys(string file, out IReadOnlyList<Mistake> mistakes)
    {
        var list = new MistakeList(file);
        var keys = KeyFile.Read(file, list);
        mistakes = list.Mistakes;
        return list.IsEmpty ? keys : null;
    }

    /// <summary>Returns an error if the new keys omit one that a member still sends with. Without that key, this node would drop the member's packets.</summary>
    private async Task<Mistake?> WhyCutOffAsync(string file, IReadOnlyList<ClusterKey> next, CancellationToken cancellationToken)
    {
        var used = await host.ActAsync(static loop => loop.KeysOfMembers, cancellationToken);
        var lost = used.Where(each => Keys.FirstOrDefault(key => key.Id == each.Key) is { } known && !next.Any(key => IsSame(key, known))).ToList();
        return lost.Count == 0 ? null : new Mistake(file, 0, 0, "",
            $"does not contain key {lost[0].Key}, which is still in use by {string.Join(", ", lost.Where(each => each.Key == lost[0].Key).Select(each => current.NameOf(each.Node)))}. This node would drop those packets, so the keys were not changed. Keep the old key as accepted until all nodes have loaded the new key and use it.");
    }

    private static bool IsSame(ClusterKey one, ClusterKey other) => one.Id == other.Id && CryptographicOperations.FixedTimeEquals(one.Secret, other.Secret);

    /// <summary>Replaces the keys. Reloads can overlap, so <see cref="Keys"/> is updated together with the node, on the ring thread.</summary>
    private Task ExchangeAsync(IReadOnlyList<ClusterKey> keys, CancellationToken cancellationToken) => host.ActAsync(
        loop =>
        {
            loop.Node.ReplaceKeys(loop.Now, keys, loop);
            Volatile.Write(ref _keys, keys);
        },
        cancellationToken);

    private async Task<(ConfigurationResult File, Proto.ReloadResponse Response)> ReadAsync(CancellationToken cancellationToken)
    {
        var (resources, members, strangers) = await host.ActAsync(
            static loop => (loop.Node.Resources, loop.Node.View?.Members.Select(static member => member.Node).ToList() ?? [], loop.Strangers), cancellationToken);
        var file = ConfigurationCheck.ReadAgain(running.File);   // read last, so that the later of two overlapping reloads announces the newer file
        if (file.Configuration is { } read && (Renumbered(read, members) ?? WithoutWitness(read, members)) is { } mistake) file = new ConfigurationResult(null, [mistake], file.Warnings);
        var response = new Proto.ReloadResponse();
        response.Mistakes.Add(file.Mistakes.Select(Mistake));
        if (file.Configuration is { } configuration)
        {
            response.Differences.Add([.. Differences(configuration), .. Differences(configuration, resources)]);
            response.Caution = Reserve.Caution(configuration, [.. current.Value.Nodes.Where(static each => !each.IsListener).Select(static each => each.Id)], [.. members, .. strangers]);
        }

        return (file, response);
    }

    /// <summary>Returns an error if the file changes the id of a running node. The node would be unknown under its old id, and its votes would be missing.</summary>
    private Mistake? Renumbered(ClusterConfiguration file, List<NodeId> members)
    {
        var changed = file.Nodes.FirstOrDefault(each => current.Value.Find(each.Name) is { IsListener: false } before && before.Id != each.Id && members.Contains(before.Id));
        return changed is null ? null : new Mistake(file.File, 0, 0, $"nodes.{changed.Name}.id",
            $"is {changed.Id}, but {changed.Name} is running with id {current.Value.Find(changed.Name)!.Id}. Nothing was changed. Restore the old id. To change a node's id, first remove the node from the file, reload, and stop it.");   // the search above found this node
    }

    private Mistake? WithoutWitness(ClusterConfiguration file, List<NodeId> members) =>
        members.Count > 0 && Reserve.WhyStopped(file, current.Value, members) is { } why ? new Mistake(file.File, 0, 0, "quorum.witness.address", why) : null;

    /// <summary>Lists the differences between a file and the running settings. Cluster-wide settings are compared with the active configuration, node-local ones with their startup values, and roles with the last reload.</summary>
    private IEnumerable<Proto.ConfigurationDifference> Differences(ClusterConfiguration file)
    {
        var now = current.Value with { Api = running.Api with { Roles = File.Api.Roles }, Telemetry = running.Telemetry, KeyFile = running.KeyFile };
        return ConfigurationDifferences.Between(now, file).Select(static difference =>
        {
            difference.NeedsRestart |= !(IsOfCluster(difference.What) || difference.What.StartsWith("api.roles.", StringComparison.Ordinal));
            return difference;
        });
    }

    /// <summary>Lists the differences in resources. They need a restart if the daemon started without resources, because it then has no keeper.</summary>
    private IEnumerable<Proto.ConfigurationDifference> Differences(ClusterConfiguration file, FailoverState resources)
    {
        if (resources.Section == file.ResourcesDigest) return [];
        var isKnown = resources.IsPrimary || resources.Section != 0;
        return ConfigurationDifferences.Between(file, isKnown ? [.. resources.Resources.Select(resource => WithStopFailure(resource.Spec))] : File.Resources, file.Resources).Select(difference =>
        {
            difference.NeedsRestart = running.Resources.Count == 0;
            return difference;
        });
    }

    /// <summary>Fills in whether a failed stop triggers fencing. That setting is not replicated; each node takes it from its own file.</summary>
    private ResourceSpec WithStopFailure(ResourceSpec spec) =>
        spec with { FencesOnStopFailure = File.Resources.FirstOrDefault(own => own.Name == spec.Name)?.FencesOnStopFailure ?? spec.Exclusive };

    /// <summary>Returns true if a setting takes effect without a restart, either by cluster-wide agreement or on each reload.</summary>
    private static bool IsOfCluster(string what) => what.Split('.')[0] is "nodes" or "quorum" or "timing" or "fencing";

    // Secrets are compared, never shown.
    private static Proto.ConfigurationDifference? Difference(IReadOnlyList<ClusterKey> now, IReadOnlyList<ClusterKey> file)
    {
        var (before, after) = (Describe(now), Describe(file));
        if (before != after) return new Proto.ConfigurationDifference { What = "keys", Running = before, File = after };
        var isSame = now.All(key => file.Any(other => IsSame(other, key)));
        return isSame ? null : new Proto.ConfigurationDifference { What = "keys", Running = before, File = $"{after}, with different secrets" };
    }

    private static string Describe(IEnumerable<ClusterKey> keys) =>
        string.Join(", ", keys.OrderBy(key => key.Id).Select(key => $"{key.Id} {(key.Active ? "active" : "accepted")}"));

    private static Proto.ConfigurationMistake Mistake(Mistake mistake) => new()
    {
        Line = (uint)mistake.Line,
        Column = (uint)mistake.Column,
        Message = Printable.Text(mistake.Path.Length == 0 ? $"{mistake.File}: {mistake.Text}" : $"{mistake.File}: {mistake.Path} {mistake.Text}", MessageMax),
    };
}
