using Membership.Changes;
using Membership.Cli.Configuration;
using Membership.Client;
using Membership.V1;

namespace Membership.Cli.Setup;

/// <summary>Applies the edits of an invitation, without an operator, to a cluster that other invitations may be changing.</summary>
internal sealed class ClusterEditor(CommandContext context, ManagedConfigurationClient client)
{
    /// <summary>The time limit of each step, such as the start of a node or the installation of a version.</summary>
    private static readonly TimeSpan StepTimeout = TimeSpan.FromSeconds(60);

    public CommandContext Context => context;

    public ManagedConfigurationClient Client => client;

    /// <summary>Tells the cluster that an absent node's host is off, so that its exclusive resources can start elsewhere.</summary>
    public Task ConfirmDownAsync(uint node, CancellationToken cancellationToken) =>
        context.WithinTimeoutAsync("changing the node", token => client.Daemon.Resources.ConfirmDownAsync(node, token), cancellationToken);

    public Task<ManagedConfiguration> ReadStateAsync(CancellationToken cancellationToken) => client.GetStateAsync(cancellationToken);

    public Task<V1.Quorum> ReadQuorumAsync(CancellationToken cancellationToken) =>
        context.WithinTimeoutAsync("reading quorum", client.Daemon.GetQuorumAsync, cancellationToken);

    /// <summary>Returns the files of the desired version, with their secrets.</summary>
    public Task<ConfigurationBundleContent> ReadBundleAsync(SettledCluster cluster, CancellationToken cancellationToken) =>
        client.ReadBundleAsync(cluster.State.Desired.Version, includeSecrets: true, cancellationToken);

    /// <summary>Returns the keys that the daemon uses, in the format of a key file. This node's own key file may differ.</summary>
    public Task<byte[]> ReadKeysAsync(CancellationToken cancellationToken) => client.ReadKeysAsync(cancellationToken);

    /// <summary>Waits until no change is in progress. Throws if this node is unmanaged or its file was edited by hand.</summary>
    public async Task<SettledCluster> ReadSettledAsync(CancellationToken cancellationToken)
    {
        var settled = await client.PollAsync(TryReadSettledAsync, static each => each is not null, StepTimeout, cancellationToken);
        return settled ?? throw SetupReports.Fail(
            "the cluster's view or configuration is still changing", "see mbr problem list and mbr config diff");
    }

    /// <summary>Makes the edited file the desired version, and waits until the members have installed it.</summary>
    /// <param name="edit">Must be idempotent: it is repeated if it returns null, or if another version or view interferes.</param>
    /// <param name="onCommit">Is called as soon as the edit is committed.</param>
    /// <param name="explainTimeout">Returns the error for an edit that has returned null for too long.</param>
    public async Task<SettledCluster> EditAsync(
        Func<SettledCluster, ClusterFile?> edit, Action? onCommit, Func<SettledCluster, CliException?>? explainTimeout,
        CancellationToken cancellationToken)
    {
        if (!await WaitAsync(token => TryCommitAsync(edit, token), cancellationToken))
            throw explainTimeout?.Invoke(await ReadSettledAsync(cancellationToken))
                ?? SetupReports.Fail("another change of the cluster is still in progress", "repeat the command when it has ended");
        onCommit?.Invoke();
        return await ReadSettledAsync(cancellationToken);
    }

    /// <summary>Polls until the condition holds. Returns false after the time limit of a step.</summary>
    public Task<bool> WaitAsync(Func<CancellationToken, Task<bool>> condition, CancellationToken cancellationToken) =>
        client.PollAsync(condition, static holds => holds, StepTimeout, cancellationToken);

    private async Task<bool> TryCommitAsync(Func<SettledCluster, ClusterFile?> edit, CancellationToken cancellationToken)
    {
        var before = await ReadSettledAsync(cancellationToken);
        if (edit(before)?.Text is not { } text) return false;
        // A reinstalled node needs no new version, and can therefore return to a cluster that lacks quorum without it.
        if (text == before.File.Text && before.State.Desired is not null
            && DurableFile.Decode((await ReadBundleAsync(before, cancellationToken)).File.Span) == text)
            return true;
        try
        {
            await client.ApplyAsync(text, before.State.InstalledVersion, cancellationToken);
            return true;
        }
        catch (Exception error) when (error is ChangeException or MembershipException)
        {
            if (error is ChangeException { Error: ChangeError.Conflict }) return false;
            var after = await ReadSettledAsync(cancellationToken);
            if (after.Status.View.Id == before.Status.View.Id && Equals(after.State.Desired, before.State.Desired)) throw;
            return false;
        }
    }

    private async Task<SettledCluster?> TryReadSettledAsync(CancellationToken cancellationToken)
    {
        var quorum = await ReadQuorumAsync(cancellationToken);
        var state = await ReadStateAsync(cancellationToken);
        if (!state.Managed) throw SetupReports.Fail("this node is not managed", "first run mbr cluster manage on each node");
        var text = DurableFile.ReadText(state.File);
        var status = await context.ReadStatusAsync(client.Daemon, cancellationToken);
        if (quorum.Synchronizing || quorum.View is null || quorum.View.Id != status.View?.Id || status.RingState != "operational"
            || (state.Desired is not null && state.Desired.Version != state.InstalledVersion))
            return null;
        var edits = await client.GetStateWithFilesAsync(cancellationToken);
        if (!state.Equals(await ReadStateAsync(cancellationToken))) return null;
        ConfigurationClient.ThrowIfEdited(edits);
        return state.Active || state.Desired is null || !status.Quorate ? new(state, status, new ClusterFile(state.File, text)) : null;
    }
}
