using Membership.Configuration;
using Membership.Daemon.Configuration.Keys;
using Membership.Daemon.Configuration.Review;
using Membership.Daemon.Keeper;
using Membership.Daemon.Ring;
using Membership.Failover;
using Membership.Links;
using Proto = Membership.V1;

namespace Membership.Daemon.Configuration;

/// <summary>Describes what a reload applied without a restart.</summary>
/// <param name="InUse">The keys now in use. A concurrent reload may have replaced them since.</param>
/// <param name="Installed">The keys that this reload installed; null if it left the keys unchanged.</param>
/// <param name="File">The parsed configuration file, or its errors; null if only the keys were changed.</param>
internal sealed record ReloadOutcome(
    IReadOnlyList<ClusterKey> InUse, IReadOnlyList<ClusterKey>? Installed, ConfigurationResult? File);

/// <summary>
/// Reloads the configuration and key files and reports how they differ from the running settings. On request it installs the keys and
/// roles, and announces the file's nodes, votes, quorum and timing settings to the cluster.
/// </summary>
/// <param name="host">The ring thread, which receives the keys.</param>
/// <param name="keys">The keys that the daemon started with.</param>
/// <param name="applied">Applies the other settings that can change at run time.</param>
internal sealed class ConfigurationReloader(
    RingHost host, ConfigurationDriver driver, IReadOnlyList<ClusterKey> keys, Action<ReloadOutcome>? applied = null)
{
    private const int ErrorMessageLengthMax = 1000;   // the maximum length of one error message, in characters

    private IReadOnlyList<ClusterKey> _keys = keys;
    private int _reloadCount;
    private ConfigurationError? _keyFileError;

    /// <summary>Connects to the keeper before a file that needs one is announced. Null if the node runs nothing.</summary>
    public IKeeperActivation? Keeper { get; init; }

    /// <summary>Asks the members whether they accept a key. Returns null, or the reason why this node must not encrypt with it.</summary>
    public Func<ClusterKey, CancellationToken, Task<string?>>? OfferKey { get; init; }

    /// <inheritdoc cref="ConfigurationState.Offered"/>
    public ClusterConfiguration Offered => driver.Offered;

    /// <summary>The number of times that the files have been read in order to apply them.</summary>
    public int ReloadCount => Volatile.Read(ref _reloadCount);

    /// <summary>The path of the key file.</summary>
    public string KeyFilePath => driver.Facts.Started.KeyFile;

    /// <summary>Why the key file was last refused.</summary>
    public ConfigurationError? KeyFileError => Volatile.Read(ref _keyFileError);

    /// <summary>The keys in use.</summary>
    public IReadOnlyList<ClusterKey> Keys => Volatile.Read(ref _keys);

    private CurrentConfiguration Current => driver.Current;

    /// <summary>
    /// Runs an operator's reload or dry run. Returns the errors, the differences and whether the files were applied. Nothing is applied if
    /// any file has an error.
    /// </summary>
    /// <exception cref="RingStoppedException">The ring thread has stopped.</exception>
    public async Task<Proto.ReloadResponse> RunAsync(bool apply, CancellationToken cancellationToken)
    {
        var (file, response) = await ReadAsync(cancellationToken);
        if (file is { Configuration: not null, Warnings.Count: > 0 })
        {
            var added = AddedWarnings.List(ConfigurationReader.Read(Offered.FilePath, Offered.FileContent, null), file);
            response.Caution = string.Join(' ', added.Select(static each => each.ToString()).Prepend(response.Caution)).Trim();
        }

        var state = driver.Inspect();
        (response.HowToApply, response.StartsFromCopy) = (state.HowToApply, state.StartsFromCopy);
        response.PendingEdit = state is { PendingEdit: not null, IsFileEdited: true };
        response.Differences.Add([.. state.ManualChanges.Except(response.Differences)]);   // The committed copy lacks them.
        if (state.ReloadRefusal is { } refusal) response.Mistakes.Add(ToProtoError(refusal));
        var keyFile = file.Configuration?.KeyFile ?? KeyFilePath;
        var keys = ConfigurationFiles.ReadKeys(keyFile, out var errors);
        response.Mistakes.Add(errors.Select(ToKeyError));
        if (keys is not null && await CheckKeysStillInUseAsync(keyFile, keys, cancellationToken) is { } keyInUseError)
            response.Mistakes.Add(ToKeyError(keyInUseError));
        if (keys is not null && KeyImpact.Compare(Keys, keys) is { } difference)
        {
            difference.NeedsRestart = keyFile != KeyFilePath;
            response.Differences.Add(difference);
        }
        if (!apply || response.Mistakes.Count > 0 || keyFile != KeyFilePath) return response;
        response.Mistakes.Add((await ApplyAsync(keys, cancellationToken)).Mistakes);
        response.Applied = response.Mistakes.Count == 0;
        return response;
    }

    /// <summary>
    /// Applies the files; every reload goes through here. Installs the keys and the roles, then announces the configuration file or its
    /// first error to the cluster, so that <c>mbr config diff</c> on any node shows which node is holding up a change.
    /// </summary>
    /// <param name="keys">
    /// The keys from a valid key file, or null to keep the current ones. They are installed even if the configuration file has errors.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait. The reload may then be partly applied.</param>
    /// <exception cref="RingStoppedException">The ring thread has stopped.</exception>
    public async Task<Proto.ReloadResponse> ApplyAsync(IReadOnlyList<ClusterKey>? keys, CancellationToken cancellationToken)
    {
        var keyInUseError = keys is null ? null : await CheckKeysStillInUseAsync(KeyFilePath, keys, cancellationToken);
        if (keyInUseError is not null) keys = null;
        if (keys is not null) await ReplaceKeysAsync(keys, cancellationToken);
        var (result, response) = await ReadAndActivateKeeperAsync(cancellationToken);
        applied?.Invoke(new ReloadOutcome(Keys, keys, result));
        if (keyInUseError is not null) response.Mistakes.Add(ToKeyError(keyInUseError));
        var problem = response.Mistakes.Count == 0 ? "" : response.Mistakes[0].Message;
        await host.InvokeAsync(loop => driver.Offer(loop, result, problem), cancellationToken);
        Interlocked.Increment(ref _reloadCount);
        return response;
    }

    /// <summary>Installs the keys of a rotation, which has established that they are safe.</summary>
    public async Task InstallKeysAsync(IReadOnlyList<ClusterKey> keys, CancellationToken cancellationToken)
    {
        await ReplaceKeysAsync(keys, cancellationToken);
        Volatile.Write(ref _keyFileError, null);
        applied?.Invoke(new ReloadOutcome(Keys, keys, null));
    }

    /// <summary>Connects to the keeper if the file is the first to need it, without announcing the file. Returns the errors.</summary>
    public async Task<IReadOnlyList<Proto.ConfigurationMistake>> PrepareKeeperAsync(CancellationToken cancellationToken) =>
        Keeper is { IsComplete: false } ? (await ReadAndActivateKeeperAsync(cancellationToken)).Response.Mistakes : [];

    /// <summary>Returns an error if a file has the text that stands for a hidden password, unless the loaded file has it too.</summary>
    public ConfigurationError? FindNewPlaceholder(ConfigurationResult file) =>
        file.MissingPassword is { } error && SecretRedactor.FindPlaceholder(Offered.FilePath, Offered.FileContent) is null
            ? error
            : null;

    /// <summary>Returns an error if this node could not talk to a member or to the witness with the new keys.</summary>
    private async Task<ConfigurationError?> CheckKeysStillInUseAsync(
        string file, IReadOnlyList<ClusterKey> next, CancellationToken cancellationToken)
    {
        if (Current.Value.Quorum.Witness?.Enrollment?.CheckKeys(file, next) is { } witnessError) return witnessError;
        var used = await host.InvokeAsync(static loop => loop.MemberKeyIds, cancellationToken);
        var reason = KeyImpact.CheckDroppedKeys(Keys, next, used, Current.GetDisplayName);
        if (reason is null && OfferKey is not null && KeyImpact.FindNewActiveKey(Keys, next) is { } key
            && await OfferKey(key, cancellationToken) is { } refusal)
            reason = KeyImpact.DescribeRefusedKey(key, refusal);
        var error = reason is null ? null : new ConfigurationError(file, 0, 0, "", reason);
        Volatile.Write(ref _keyFileError, error);
        return error;
    }

    /// <summary>
    /// Replaces the keys. Reloads can overlap, so <see cref="Keys"/> is updated together with the node, on the ring thread.
    /// </summary>
    private Task ReplaceKeysAsync(IReadOnlyList<ClusterKey> keys, CancellationToken cancellationToken) => host.InvokeAsync(
        loop =>
        {
            loop.Node.ReplaceKeys(loop.Now, keys, loop);
            Volatile.Write(ref _keys, keys);
        },
        cancellationToken);

    private async Task<(ConfigurationResult File, Proto.ReloadResponse Response)> ReadAndActivateKeeperAsync(
        CancellationToken cancellationToken)
    {
        var (result, response) = await ReadAsync(cancellationToken);
        if (result.Configuration is not { NeedsKeeper: true } file || Keeper is not { IsComplete: false }) return (result, response);
        // The file may change during the wait, so it is read again.
        if (await Keeper.ActivateAsync(file, cancellationToken) is not { } reason) return await ReadAsync(cancellationToken);
        var error = new ConfigurationError(file.FilePath, 0, 0, "", $"resources and fence devices need the keeper: {reason}");
        response.Mistakes.Add(ToProtoError(error));
        return (new ConfigurationResult(null, [error], result.Warnings), response);
    }

    private Task<(ConfigurationResult File, Proto.ReloadResponse Response)> ReadAsync(CancellationToken cancellationToken) =>
        CompareAsync(ReadFile, cancellationToken);

    private ConfigurationResult ReadFile()
    {
        var result = driver.Files.ReadForReload();
        return result.Configuration is not null && FindNewPlaceholder(result) is { } error ? new(null, [error], result.Warnings) : result;
    }

    /// <summary>Checks a file against the running cluster and lists its differences. Changes nothing.</summary>
    public async Task<(ConfigurationResult File, Proto.ReloadResponse Response)> CompareAsync(
        Func<ConfigurationResult> readFile, CancellationToken cancellationToken)
    {
        var (resources, members, unknownNodes, quorum) = await host.InvokeAsync(
            static loop => (loop.Node.Resources, loop.Node.View?.Members.Select(static member => member.Node).ToList() ?? [],
                loop.UnconfiguredNodes, loop.Node.Quorum), cancellationToken);
        // Read last, so that the later of two overlapping reloads announces the newer file.
        var file = readFile();
        if (file.Configuration is { } read
            && (CheckNodeIdsUnchanged(read, members) ?? CheckWitnessChange(read, members) ?? CheckResources(read, resources)
                ?? ProtocolVersionCheck.OfThisRelease.Check(read, Offered, quorum, Current.GetDisplayName)) is { } error)
            file = new ConfigurationResult(null, [error], file.Warnings);
        // The members have accepted a committed version, and a node that refused it now could not follow them.
        if (file is { Configuration: { } proposed, Origin: null or { BundleDigest.Length: 0 } })
        {
            var review = NewHazards.FindAsync(proposed, Offered, resources);
            var (waits, hazard) = (!review.IsCompleted, await review.WaitAsync(cancellationToken));
            if (waits && readFile().Configuration?.FileContent.SequenceEqual(proposed.FileContent) != true)
                return await CompareAsync(readFile, cancellationToken);
            if (hazard is not null) file = new ConfigurationResult(null, [hazard], file.Warnings);
        }

        var response = new Proto.ReloadResponse();
        response.Mistakes.Add(file.Errors.Select(ToProtoError));
        if (file.Configuration is { } configuration)
        {
            response.Differences.Add([.. driver.ListDifferences(configuration), .. ListDifferences(configuration, resources)]);
            NodeId[] voters = [.. Current.Value.Nodes.Where(static each => !each.IsNonVotingMember).Select(static each => each.Id)];
            NodeId[] runningNodes = [.. members, .. unknownNodes];
            string[] cautions =
            [
                ProbeImpact.WarnOfAbsentNodes(configuration, resources, runningNodes),
                QuorumImpact.WarnOfAbsentVoters(configuration, voters, runningNodes),
                QuorumImpact.WarnOfLockout(configuration, Current.Value, runningNodes),
                QuorumImpact.WarnOfLostVotes(configuration, Current.Value, members),
                .. SecretReferenceReview.ListLiteralValues(file),
                .. HealthCircle.FindAll(configuration.Resources).Select(static circle => $"{circle.Text} Run: {circle.Remedy}"),
            ];
            response.Caution = string.Join(' ', cautions.Where(static caution => caution.Length > 0));
        }

        return (file, response);
    }

    /// <summary>
    /// Returns an error if the file changes the id of a running node. The node would be unknown under its old id, and its votes would be
    /// missing.
    /// </summary>
    private ConfigurationError? CheckNodeIdsUnchanged(ClusterConfiguration file, List<NodeId> members)
    {
        var changed = file.Nodes.FirstOrDefault(each =>
            Current.Value.FindNode(each.Name) is { IsNonVotingMember: false } before && before.Id != each.Id
            && members.Contains(before.Id));
        return changed is null ? null : new ConfigurationError(file.FilePath, 0, 0, $"nodes.{changed.Name}.id",
            // The search above found this node.
            $"is {changed.Id}, but {changed.Name} is running with id {Current.Value.FindNode(changed.Name)!.Id}. Nothing was changed. "
            + $"Restore the old id. To change a node's id, first remove the node from the file, reload, and stop it.");
    }

    private static ConfigurationError? CheckResources(ClusterConfiguration file, FailoverState state) =>
        new ResourceChange(state, file.Resources, file.Protection).FindRefusal() is { } reason
            ? new(file.FilePath, 0, 0, "resources", reason)
            : null;

    private ConfigurationError? CheckWitnessChange(ClusterConfiguration file, List<NodeId> members) =>
        members.Count > 0 && QuorumImpact.CheckWitnessReplacement(file, Current.Value, members) is { } reason
            ? new ConfigurationError(file.FilePath, 0, 0, "quorum.witness.address", reason)
            : null;

    /// <summary>Lists the differences in resources.</summary>
    private IEnumerable<Proto.ConfigurationDifference> ListDifferences(ClusterConfiguration file, FailoverState resources)
    {
        if (file.HasResourcesOf(resources))
            return ConfigurationDifferences.ComparePinnedStopTimeouts(Offered.Resources, file.Resources);
        var isKnown = resources.IsPrimary || resources.ConfigurationDigest != 0;
        var offered = Offered.GetResourcesFor(resources);
        return ConfigurationDifferences.Compare(
            file,
            isKnown ? [.. resources.Resources.Select(resource => WithLocalSettings(resource.Spec, offered))] : offered,
            file.GetResourcesFor(resources));
    }

    /// <summary>Fills in the settings that are not replicated, which each node takes from its own file.</summary>
    private static ResourceSpec WithLocalSettings(ResourceSpec spec, IReadOnlyList<ResourceSpec> offered) =>
        offered.FirstOrDefault(each => each.Name == spec.Name) is { } own
            ? spec with
            {
                Exclusive = spec.Exclusive || spec.AwaitsProtection,
                FencesOnStopFailure = own.FencesOnStopFailure,
                MustNotFreeze = own.MustNotFreeze,
                Grace = own.Grace,
                Parameters = own.Parameters,
            }
            : spec with { FencesOnStopFailure = spec.Exclusive };

    private static Proto.ConfigurationMistake ToKeyError(ConfigurationError error) =>
        new(ToProtoError(error)) { Kind = Proto.MistakeKind.KeyFile };

    private static Proto.ConfigurationMistake ToProtoError(ConfigurationError error) => new()
    {
        Kind = error.IsPendingEdit ? Proto.MistakeKind.PendingEdit : Proto.MistakeKind.Unspecified,
        Line = (uint)error.Line,
        Column = (uint)error.Column,
        Message = Printable.Escape(
            error.Path.Length == 0 ? $"{error.File}: {error.Text}" : $"{error.File}: {error.Path} {error.Text}", ErrorMessageLengthMax),
    };
}
