using Grpc.Core;
using Membership.Configuration;
using Membership.Daemon.Reconfiguration;
using Membership.Daemon.Streams;
using Membership.Daemon.Views;
using Membership.Grpc.Errors;
using Membership.Node.Distribution;
using Membership.Quorum;
using Membership.Settings;
using Proto = Membership.V1;

namespace Membership.Daemon.Distribution;

/// <summary>Turns an operator's file into a bundle, describes its consequences, and has the cluster commit it.</summary>
internal sealed class ConfigurationApplier(
    DaemonContext node,
    ManagedDirectory directory,
    DistributionQueue queue,
    BundleStore store,
    BundleReview review,
    ConfigurationReloader reload)
{
    /// <summary>A commit waits for the disk of every member. After this time the caller learns that its outcome is unknown.</summary>
    private static readonly TimeSpan CommitTimeout = TimeSpan.FromSeconds(45);

    /// <exception cref="RpcException">The change was refused, or its outcome is unknown.</exception>
    public async Task<Proto.ApplyConfigurationResponse> ApplyAsync(
        Proto.ApplyConfigurationRequest request, string author, CancellationToken cancellationToken)
    {
        if (!directory.IsManaged)
            throw Refuse("NOT_MANAGED", "this node is not managed. Run mbr cluster manage on each node, or copy the file and reload.");
        var (file, content) = ReadContent(request.Content ?? new Proto.ConfigurationBundleContent());
        var bundle = new Bundle(content.Pack());
        if (bundle.Content.Length > Bundle.BytesMax)
            throw ApiErrors.InvalidArgument("CONFIGURATION_INVALID", $"the file and its secrets exceed {Units.Format(Bundle.BytesMax)}.");

        var (state, quorum) = await node.Host.QueryAsync(
            static ring => (DistributionSnapshot.Capture(ring.Node), ring.Node.Quorum), cancellationToken);
        var version = new DesiredVersion(ChooseBaseVersion(request, state) + 1, bundle.Digest, author);
        var response = DescribeChange(request, content, state);
        if (response.Unchanged) return response;
        if (await node.Host.QueryAsync(ring => ring.Node.Distribution.FindRefusal(version), cancellationToken) is { } early)
            throw ToError(early);
        var (refusal, changes) = await review.ReviewAsync(content, cancellationToken);
        if (refusal is not null) throw Refuse("CONFIGURATION_REFUSED", $"node {node.Identity.Self.Name} refused the change: {refusal}");

        response.Version = version.Version;
        AddConsequences(response, changes, quorum);
        var running = quorum.View?.Members.Select(static member => member.Node).ToList() ?? [];
        var before = QuorumImpact.DescribeTolerance(node.CurrentConfiguration.Value, running);
        if (QuorumImpact.DescribeTolerance(file, running) is var after && after != before)
            (response.QuorumBefore, response.QuorumAfter) = (before, after);
        if (!request.DryRun) await CommitAsync(version, bundle, request.Overwrite, cancellationToken);
        return response;
    }

    private static RpcException Refuse(string code, string message) =>
        RichError.Of(StatusCode.FailedPrecondition, code, message).ToException();

    private (ClusterConfiguration File, BundleContent Content) ReadContent(Proto.ConfigurationBundleContent content)
    {
        var result = ConfigurationReader.Read(directory.ConfigurationFile, content.File.Span, null);
        if (result.MissingPassword is { } missing
            && SecretRedactor.FindPlaceholder(directory.ConfigurationFile, reload.LastValidFile.FileContent) is null)
            throw ApiErrors.InvalidArgument("CONFIGURATION_INVALID", missing.ToString());
        var file = result.Configuration
            ?? throw ApiErrors.InvalidArgument("CONFIGURATION_INVALID", string.Join('\n', result.Errors.Take(10)));
        return (file, BundledSecrets.Collect(file, content.Secrets.ToDictionary(each => each.Key, each => each.Value.ToByteArray())));
    }

    // No edit can start from a version that this node is unable to install, so the operator may replace that version unseen.
    private ulong ChooseBaseVersion(Proto.ApplyConfigurationRequest request, DistributionSnapshot? state) =>
        request.Overwrite && state?.GetError(node.LocalNodeId).Length > 0 ? state.Desired.Version
        : request.BaseVersion < long.MaxValue ? request.BaseVersion
        : throw ApiErrors.InvalidArgument("CONFIGURATION_INVALID", $"version {request.BaseVersion} does not exist.");

    private Proto.ApplyConfigurationResponse DescribeChange(
        Proto.ApplyConfigurationRequest request, BundleContent content, DistributionSnapshot? state)
    {
        var (desired, installed) = (store.LoadContent(state?.Desired.Digest), directory.ReadInstalledVersion());
        // After mbr cluster manage, the installed file may differ from the one in the bundle.
        var previous = desired is not null && InstalledVersion.DigestOf(desired.File) == installed?.FileDigest
            ? desired.File
            : reload.LastValidFile.FileContent;
        var changedSecrets = content.ListSecretsChangedFrom(desired).ToList();
        return new Proto.ApplyConfigurationResponse
        {
            Version = state?.Desired.Version ?? 0,
            Unchanged = desired?.File.SequenceEqual(content.File) == true && previous.SequenceEqual(content.File)
                && changedSecrets.Count == 0 && !request.Overwrite && !review.IsFileEdited(),
            PreviousFile = Google.Protobuf.ByteString.CopyFrom(previous),
            ChangedSecrets = { changedSecrets },
        };
    }

    private void AddConsequences(Proto.ApplyConfigurationResponse response, Proto.ReloadResponse changes, QuorumState quorum)
    {
        var absent = quorum.Members.Where(static member => !member.IsPresent);
        response.AbsentNodes.Add(absent.Select(member => node.CurrentConfiguration.GetDisplayName(member.Node)));
        response.RestartSettings.Add(changes.Differences.Where(static each => each.NeedsRestart).Select(static each => each.What));
        if (changes.Caution.Length > 0) response.Warnings.Add(changes.Caution);
        if (quorum.WitnessVotes > 0 && response.AbsentNodes.Count > 0)
            response.Warnings.Add(
                $"After this change, the witness gives no votes to {NameListFormatter.Join([.. response.AbsentNodes], "or")} "
                + "until that node has met a node that has the change.");
    }

    private async Task CommitAsync(DesiredVersion version, Bundle bundle, bool mayOverwrite, CancellationToken cancellationToken)
    {
        var done = await node.Host.InvokeAsync(
            loop =>
            {
                var awaited = queue.AwaitResult(bundle.Digest, out _);
                loop.Node.ApplyBundle(loop.Now, version, bundle, mayOverwrite, loop);
                return awaited;
            },
            cancellationToken);
        await Task.WhenAny(done, node.Host.Completion, Task.Delay(CommitTimeout, TimeProvider.System, cancellationToken));
        var result = done.IsCompleted
            ? await done
            : new ApplyResult(bundle.Digest, ApplyOutcome.Unknown, "the wait ended before every node had confirmed the change");
        if (result.Outcome != ApplyOutcome.Committed) throw ToError(result);
    }

    private RpcException ToError(ApplyResult result)
    {
        var reason = result.Reason.Format(node.CurrentConfiguration.NameOf).TrimEnd('.');
        return result.Outcome switch
        {
            ApplyOutcome.Refused => Refuse("CONFIGURATION_REFUSED", $"{reason}."),
            ApplyOutcome.Conflict => RichError.Of(StatusCode.Aborted, "CONFIGURATION_CONFLICT", $"{reason}.").ToException(),
            _ => RichError.Of(StatusCode.Unavailable, "OUTCOME_UNKNOWN", $"the change may still be committed: {reason}.").ToException(),
        };
    }
}
