using Membership.Configuration;
using Membership.Daemon.Reconfiguration;
using Membership.Daemon.Views;
using Membership.Daemon.Witness.Client;
using Membership.Quorum;
using Membership.Settings;
using Proto = Membership.V1;

namespace Membership.Daemon.Distribution;

/// <summary>Decides whether this node accepts a proposed version of the configuration. Changes nothing.</summary>
internal sealed class BundleReview(DaemonContext node, ManagedDirectory directory, ConfigurationReloader reload, BundleStore store)
{
    /// <summary>
    /// The settings that nodes need in common in order to form a ring. A node that restarted or was absent during a change of one of them
    /// could never join again.
    /// </summary>
    private static readonly string[] ManualSettings = ["cluster", "ring", "link_policy", "link_priorities", "datagram_max", "key_file"];

    /// <summary>Checks the content as this node's own file. Returns the reason for a refusal, or else the differences.</summary>
    public async Task<(string? Refusal, Proto.ReloadResponse Changes)> ReviewAsync(
        BundleContent content, CancellationToken cancellationToken)
    {
        var result = await ConfigurationCheck.CheckAsync(directory.ConfigurationFile, content.File, null);
        if (result.Configuration is not { } file) return (string.Join('\n', result.Errors), new Proto.ReloadResponse());
        var (_, changes) = await reload.CompareAsync(() => result, cancellationToken);
        var refusal = changes.Mistakes.FirstOrDefault()?.Message
            ?? CheckManualSettings(changes)
            ?? CheckSecretNames(file, content)
            ?? CheckAbsentNodes(file)
            ?? NextStartReview.FindRefusal(file, node.Identity.Self, reload.LastValidFile)
            ?? await CheckQuorumAsync(file, cancellationToken)
            ?? await CheckPrerequisitesAsync(result, content)
            ?? await WitnessTrial.FindRefusalAsync(
                file, node.CurrentConfiguration.Value, node.Identity.Self, node.Identity.Incarnation, cancellationToken);
        return (refusal, changes);
    }

    /// <summary>Returns the path of a file that was edited by hand and that the content would replace, or null.</summary>
    public string? FindEditedFile(BundleContent content)
    {
        var installed = directory.ReadInstalledVersion();
        if (ReadFile() is { } file && !file.SequenceEqual(content.File) && IsEdited(file, installed)) return directory.ConfigurationFile;

        // Before the first installation, any secret that differs is this node's own.
        var previous = store.LoadContent(installed?.BundleDigest)?.Secrets;
        return (
            from secret in content.Secrets
            let path = Path.Combine(directory.Location, secret.Key)
            where BundledSecrets.Read(path) is { } local && !local.SequenceEqual(secret.Value)
                && !local.SequenceEqual(previous?.GetValueOrDefault(secret.Key) ?? [])
            select path).FirstOrDefault();
    }

    /// <summary>Returns true if the configuration file was changed or deleted after it was installed.</summary>
    public bool IsFileEdited() => ReadFile() is not { } file || IsEdited(file, directory.ReadInstalledVersion());

    private static string? CheckManualSettings(Proto.ReloadResponse changes) =>
        changes.Differences.FirstOrDefault(static each => ManualSettings.Contains(each.What.Split('.')[0])) is { } change
            ? $"{change.What} cannot be changed from one node, because a node that restarts or is absent could not join again. "
              + "On each node, run mbr cluster unmanage, change the file, restart the daemon, and run mbr cluster manage."
            : null;

    private static string? CheckSecretNames(ClusterConfiguration file, BundleContent content) =>
        content.Secrets.Keys.Except(BundledSecrets.ListNames(file)).FirstOrDefault() is { } name
            ? $"the secret file {Printable.Quote(name)} cannot be installed, because that name is a symbolic link or reserved here."
            : null;

    /// <summary>
    /// Refuses new addresses while a voter is absent. A node gets the new file only inside the ring, and joins the ring only if it reaches
    /// every member, so it could never catch up.
    /// </summary>
    private string? CheckAbsentNodes(ClusterConfiguration file)
    {
        var active = node.CurrentConfiguration.Value;
        return (
            from member in node.QuorumHistory.Current?.State.Members ?? []
            where !member.IsPresent && file.FindNode(member.Node)?.Votes > 0
            let absent = node.CurrentConfiguration.GetDisplayName(member.Node)
            from other in file.Nodes
            where other.Id != member.Node && active.FindNode(other.Id)?.Links.SequenceEqual(other.Links) != true
            select $"{absent} is absent, and could not rejoin without knowing the address of {other.Name}. "
                + $"First start {absent}, or remove it with mbr node remove {absent}.").FirstOrDefault();
    }

    private byte[]? ReadFile() => File.Exists(directory.ConfigurationFile) ? YamlReader.ReadFile(directory.ConfigurationFile) : null;

    // Before the first installation, the file counts as edited if it has changed since the daemon loaded it.
    private bool IsEdited(byte[] file, InstalledVersion? installed) =>
        InstalledVersion.DigestOf(file) != (installed?.FileDigest ?? InstalledVersion.DigestOf(reload.LastValidFile.FileContent));

    private async Task<string?> CheckQuorumAsync(ClusterConfiguration file, CancellationToken cancellationToken)
    {
        var voters = file.VoterSet;
        var decision = await node.Host.QueryAsync(
            ring => QuorumRule.Decide(ring.Node.LastQuorumDecisionInput.WithVoterSet(voters)), cancellationToken);
        return decision.IsQuorate
            ? null
            : $"the running nodes would not have quorum under this configuration: {node.QuorumFormatter.Format(decision.Explanation)}.";
    }

    // An item that the present configuration also lacks must not block unrelated changes.
    private async Task<string?> CheckPrerequisitesAsync(ConfigurationResult proposed, BundleContent content)
    {
        var missing = await HostPrerequisites.ListMissingAsync(proposed, node.LocalNodeId, content.Secrets.Keys);
        if (missing.Count == 0) return null;
        var present = await ConfigurationCheck.CheckAsync(directory.ConfigurationFile, reload.LastValidFile.FileContent, null);
        return missing.Except(await HostPrerequisites.ListMissingAsync(present, node.LocalNodeId, [])).FirstOrDefault();
    }
}
