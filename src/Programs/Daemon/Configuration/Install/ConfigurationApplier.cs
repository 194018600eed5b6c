using System.Threading.Channels;
using Grpc.Core;
using Membership.Configuration;
using Membership.Daemon.Configuration.Review;
using Membership.Daemon.Streams;
using Membership.Daemon.Trials;
using Membership.Daemon.Views;
using Membership.Distribution;
using Membership.Grpc.Errors;
using Membership.Links;
using Membership.Quorum;
using Membership.Settings;
using Proto = Membership.V1;

namespace Membership.Daemon.Configuration.Install;

/// <summary>Turns an operator's file into a bundle, describes its consequences, and has the cluster commit it.</summary>
internal sealed class ConfigurationApplier(
    DaemonContext node,
    ConfigurationFiles source,
    DistributionQueue queue,
    BundleStore store,
    BundleReview review,
    LocalEdits edits,
    ProposalTrials trials,
    ConfigurationReloader reload)
{
    /// <summary>A commit waits for the disk of every member. After this time the caller learns that its outcome is unknown.</summary>
    private static readonly TimeSpan CommitTimeout = TimeSpan.FromSeconds(45);

    // A node proposes one bundle at a time. Callers wait for their turn, so that a dry run cannot make a change fail.
    private readonly Channel<bool> _turn = Channel.CreateBounded<bool>(1);

    private ManagedDirectory Directory => source.Directory;

    /// <exception cref="RpcException">The change was refused, or its outcome is unknown.</exception>
    public async Task<Proto.ApplyConfigurationResponse> ApplyAsync(
        Proto.ApplyConfigurationRequest request, string author, CancellationToken cancellationToken)
    {
        if (!Directory.IsManaged)
            throw Refuse("NOT_MANAGED", "this node is not managed. Run mbr cluster manage on each node, or copy the file and reload.");
        var content = ReadContent(request.Content ?? new Proto.ConfigurationBundleContent());
        if (!VersionStamp.IsDraftId(request.DraftId))
            throw ApiErrors.InvalidArgument("CONFIGURATION_INVALID", "draft_id must be empty or have eight hexadecimal digits.");
        await _turn.Writer.WriteAsync(true, cancellationToken);
        try
        {
            return await ApplyInTurnAsync(request, author, content, cancellationToken);
        }
        finally
        {
            _turn.Reader.TryRead(out _);
        }
    }

    private async Task<Proto.ApplyConfigurationResponse> ApplyInTurnAsync(
        Proto.ApplyConfigurationRequest request, string author, BundleContent draft, CancellationToken cancellationToken)
    {
        var (state, quorum) = await node.Host.QueryAsync(
            static ring => (DistributionSnapshot.Capture(ring.Node), ring.Node.Quorum), cancellationToken);
        var (number, desired) = (ChooseBaseVersion(request, state) + 1, store.LoadContent(state?.Desired.Digest));
        var previous = FindPreviousFile(desired);
        var isSame = VersionStamp.HaveSameContent(draft.File, previous) && !draft.ListSecretsChangedFrom(desired).Any();
        var content = draft with { File = Stamp(draft.File, isSame ? previous : null, new VersionStamp(number, request.DraftId)) };
        var bundle = new Bundle(content.Pack());
        if (bundle.Content.Length > Bundle.BytesMax)
            throw ApiErrors.InvalidArgument("CONFIGURATION_INVALID", $"the file and its secrets exceed {Units.Format(Bundle.BytesMax)}.");
        var version = new DesiredVersion(number, bundle.Digest, author);
        var response = DescribeChange(content, desired, previous, state);
        if (response.Unchanged && !request.Overwrite) return response;
        if (await node.Host.QueryAsync(ring => ring.Node.Distribution.FindRefusal(version), cancellationToken) is { } early)
            throw ToError(early);
        var result = await review.ReviewAsync(draft, cancellationToken);   // The stamp may shift the operator's line numbers.
        if (result is ReviewResult.Refused refused)
            throw Refuse("CONFIGURATION_REFUSED", $"node {node.Identity.Self.Name} refused the change: {refused.Reason}");
        var accepted = (ReviewResult.Accepted)result;

        var proposal = new BundleProposal(version, bundle)
        {
            MayOverwrite = request.Overwrite,
            FindObjection = request.Force ? null : accepted.Starts.FindObjection,
        };
        var findings = request.DryRun || response.Unchanged ? await ProposeAsync(CreateDryRun(proposal, content), cancellationToken) : null;
        // With overwrite, the same bundle is a change only if it repairs a node.
        response.Unchanged &= findings?.Values.Any(static each => each.HasOtherFiles) == false
            && state?.Members.Values.All(static member => member.Error.Length == 0) == true;
        if (response.Unchanged) return response;

        // Without the members' dry run, what is known already must still refuse the change before a node is vacated.
        if (findings is null && proposal.FindObjection?.Invoke(new Dictionary<NodeId, BundleFindings>()) is { } objection)
            throw ToError(new ApplyResult(bundle.Digest, ApplyOutcome.Refused, objection));
        response.Version = version.Version;
        AddConsequences(response, accepted, quorum);
        if (request.DryRun) response.Warnings.Add(await review.ListAddedWarningsAsync(accepted, previous, content.Secrets.Keys));
        response.Warnings.Add(trials.ListWarnings(findings));
        // The first version lists every secret as changed.
        var rotated = response.ChangedSecrets.Where(name => source.Installed is not null || edits.Differs(name, content.Secrets[name]));
        response.Warnings.Add(trials.WarnOfSecrets(accepted.File, rotated));
        if (!request.DryRun) findings = await ProposeAsync(proposal, cancellationToken);
        foreach (var (name, reason) in findings is null ? [] : accepted.Starts.ListUnstartable(findings))
            response.Unstartable[name] = reason.Format(node.CurrentConfiguration.NameOf);
        return response;
    }

    /// <summary>The dry run gets a digest of its own, so that no answer to it can count for the commit.</summary>
    private static BundleProposal CreateDryRun(BundleProposal proposal, BundleContent content)
    {
        var bundle = new Bundle(content.Pack());
        return proposal with { Version = proposal.Version with { Digest = bundle.Digest }, Bundle = bundle, IsDryRun = true };
    }

    private static RpcException Refuse(string code, string message) =>
        RichError.Of(StatusCode.FailedPrecondition, code, message).ToException();

    private BundleContent ReadContent(Proto.ConfigurationBundleContent content)
    {
        var result = ConfigurationReader.Read(Directory.ConfigurationFile, content.File.Span, null);
        if (reload.FindNewPlaceholder(result) is { } missing) throw ApiErrors.InvalidArgument("CONFIGURATION_INVALID", missing.ToString());
        var file = result.Configuration
            ?? throw ApiErrors.InvalidArgument("CONFIGURATION_INVALID", string.Join('\n', result.Errors.Take(10)));
        return BundledSecrets.Collect(file, content.Secrets.ToDictionary(each => each.Key, each => each.Value.ToByteArray()));
    }

    // No edit can start from a version that this node is unable to install, so the operator may replace that version unseen.
    private ulong ChooseBaseVersion(Proto.ApplyConfigurationRequest request, DistributionSnapshot? state) =>
        request.Overwrite && state?.GetError(node.LocalNodeId).Length > 0 ? state.Desired.Version
        : request.BaseVersion < long.MaxValue ? request.BaseVersion
        : throw ApiErrors.InvalidArgument("CONFIGURATION_INVALID", $"version {request.BaseVersion} does not exist.");

    /// <summary>After mbr cluster manage, the installed file may differ from the one in the bundle.</summary>
    private byte[] FindPreviousFile(BundleContent? desired) =>
        desired is not null && InstalledVersion.DigestOf(desired.File) == source.Installed?.FileDigest
            ? desired.File
            : reload.Offered.FileContent;

    /// <summary>A file that was written in place without a stamp gets none, or the tool that wrote it would replace it each time.</summary>
    /// <param name="unchanged">The previous file if neither it nor a secret changes; otherwise null.</param>
    private byte[] Stamp(byte[] file, byte[]? unchanged, VersionStamp stamp) =>
        VersionStamp.Find(file) is null && source.ReadContent()?.SequenceEqual(file) == true ? file : unchanged ?? stamp.WriteTo(file);

    private Proto.ApplyConfigurationResponse DescribeChange(
        BundleContent content, BundleContent? desired, byte[] previous, DistributionSnapshot? state)
    {
        var changedSecrets = content.ListSecretsChangedFrom(desired).ToList();
        return new Proto.ApplyConfigurationResponse
        {
            Version = state?.Desired.Version ?? 0,
            Unchanged = desired?.File.SequenceEqual(content.File) == true && previous.SequenceEqual(content.File)
                && changedSecrets.Count == 0 && !edits.IsFileEdited(),
            PreviousFile = Google.Protobuf.ByteString.CopyFrom(previous),
            ChangedSecrets = { changedSecrets },
        };
    }

    private void AddConsequences(Proto.ApplyConfigurationResponse response, ReviewResult.Accepted accepted, QuorumState quorum)
    {
        var (changes, running) = (accepted.Changes, quorum.View?.Members.Select(static member => member.Node).ToList() ?? []);
        var before = QuorumImpact.DescribeTolerance(node.CurrentConfiguration.Value, running);
        if (QuorumImpact.DescribeTolerance(accepted.File, running) is var after && after != before)
            (response.QuorumBefore, response.QuorumAfter) = (before, after);
        response.RedefinedResources.Add(accepted.Starts.Redefined);
        response.LeavingNodes.Add(accepted.Nodes.Leaving.Select(static each => (uint)each.Value));
        var absent = quorum.Members.Where(static member => !member.IsPresent);
        response.AbsentNodes.Add(absent.Select(member => node.CurrentConfiguration.GetDisplayName(member.Node)));
        response.RestartSettings.Add(changes.Differences.Where(static each => each.NeedsRestart).Select(static each => each.What));
        response.Warnings.Add(accepted.Nodes.ReturningInStandby.Select(static each =>
            $"{each.Name} is still in standby from before its removal. Afterwards, run mbr node online {each.Name}."));
        if (changes.Caution.Length > 0) response.Warnings.Add(changes.Caution);
        if (quorum.WitnessVotes > 0 && response.AbsentNodes.Count > 0)
            response.Warnings.Add(
                $"After this change, the witness gives no votes to {NameListFormatter.Join([.. response.AbsentNodes], "or")} "
                + "until that node has met a node that has the change.");
    }

    /// <summary>Returns the members' findings once the bundle is committed or, in a dry run, checked.</summary>
    private async Task<IReadOnlyDictionary<NodeId, BundleFindings>> ProposeAsync(
        BundleProposal proposal, CancellationToken cancellationToken)
    {
        var digest = proposal.Bundle.Digest;
        var done = await node.Host.InvokeAsync(
            loop =>
            {
                var awaited = queue.AwaitResult(digest, out _);
                loop.Node.ApplyBundle(loop.Now, proposal, loop);
                return awaited;
            },
            cancellationToken);
        // The node is busy with the proposal even if the caller has gone, so the turn is kept.
        await Task.WhenAny(done, node.Host.Completion, Task.Delay(CommitTimeout, TimeProvider.System, CancellationToken.None));
        var result = done.IsCompleted
            ? await done
            : new ApplyResult(digest, ApplyOutcome.Unknown, "the wait ended before every node had confirmed the change");
        return result.Outcome is ApplyOutcome.Committed or ApplyOutcome.Checked ? result.Findings : throw ToError(result);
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
