using System.Diagnostics;
using Membership.Configuration;
using Membership.Daemon.Configuration.Keys;
using Membership.Daemon.Configuration.Review;
using Membership.Daemon.Keeper;
using Membership.Daemon.Ring;
using Membership.Daemon.Trials;
using Membership.Daemon.Views;
using Membership.Distribution;
using Membership.Quorum;
using Membership.Settings;

namespace Membership.Daemon.Configuration.Install;

/// <summary>Performs the node's <see cref="DistributionTask"/>s, one at a time. An unmanaged node writes nothing.</summary>
internal sealed class DistributionWorker(
    DaemonContext node,
    ConfigurationFiles source,
    DistributionQueue queue,
    BundleStore store,
    BundleReview review,
    LocalEdits edits,
    ProposalTrials trials,
    IConfigurationInstaller installer,
    SecretRecorder recorder,
    ConfigurationReloader reload) : IDaemonModule
{
    /// <summary>The error of every task on a node that has not opted in.</summary>
    public const string UnmanagedError = "the node is not managed. Run mbr cluster manage on it.";

    private const int ErrorLengthMax = 1000;

    private string? _loggedError;

    private ManagedDirectory Directory => source.Directory;

    public IEnumerable<Task> Start(CancellationToken cancellationToken) => [RunAsync(cancellationToken)];

    private async Task RunAsync(CancellationToken cancellationToken)
    {
        using var keys = new KeyStepRunner(node, source, installer, reload);
        try
        {
            while (true)
            {
                var task = await queue.Tasks.ReadAsync(cancellationToken);
                var result = await PerformAsync(task, keys, cancellationToken);
                if (result.Error is { } error) result = new(Printable.Escape(error.ReplaceLineEndings(" "), ErrorLengthMax));
                if (task is DistributionTask.Load or DistributionTask.Install) LogError(result.Error);
                await node.Host.InvokeAsync(loop => loop.Node.OnDistributionTaskDone(loop.Now, task, result, loop), cancellationToken);
            }
        }
        catch (Exception stopped) when (stopped is OperationCanceledException or RingStoppedException)
        {
            // The daemon is shutting down.
        }
    }

    private async Task<DistributionTaskResult> PerformAsync(DistributionTask task, KeyStepRunner keys, CancellationToken cancellationToken)
    {
        try
        {
            return task switch
            {
                DistributionTask.Load load => new(Loaded: store.Load(load.Digest)),
                DistributionTask.ChangeKeys { Step: var step } when step.Phase == KeyPhase.Offer || Directory.IsManaged =>
                    await keys.RunAsync(step, cancellationToken),
                _ when !Directory.IsManaged => new(UnmanagedError),
                DistributionTask.Stage stage => await StageAsync(stage, cancellationToken),
                DistributionTask.Install install => new(await InstallAsync(install, cancellationToken)),
                _ => throw new UnreachableException($"unknown task {task.GetType().Name}"),
            };
        }
        catch (Exception error) when (BundleStore.IsFileError(error))
        {
            return new DistributionTaskResult(error.Message);
        }
    }

    private async Task<DistributionTaskResult> StageAsync(DistributionTask.Stage stage, CancellationToken cancellationToken)
    {
        var content = BundleContent.Unpack(stage.Bundle.Content.Span);
        var result = await review.ReviewAsync(content, cancellationToken);
        if (result is ReviewResult.Refused refused) return new(refused.Reason);
        var accepted = (ReviewResult.Accepted)result;
        if (!stage.IsDryRun && accepted.Nodes.CheckVacated() is { } occupied) return new(occupied);
        if (stage.Sender != node.LocalNodeId && !stage.MayOverwrite && edits.FindEditReplacedBy(content) is { } edited)
            return new($"{edited} was edited by hand. Run mbr config apply on that node first, or replace the file with --overwrite.");
        if (await installer.CheckAsync(Directory, stage.Bundle.Content.Length, cancellationToken) is { } error) return new(error);
        if (await trials.FindRefusalAsync(accepted.File, cancellationToken) is { } refusal) return new(refusal);
        if (!stage.IsDryRun) store.Save(stage.Bundle);
        var targets = KeeperReadiness.ListTargets(
            accepted.File.Resources, node.LocalNodeId, spec => accepted.Starts.NeedsCheck(spec, node.LocalNodeId));
        var notReady = installer.CheckReadinessAsync([.. targets], cancellationToken);
        var failed = stage.IsDryRun ? await trials.TryChecksAsync(accepted.File, content, cancellationToken) : [];
        return new(Findings: new(await notReady, edits.DiffersFrom(content)) { FailedChecks = failed });
    }

    private async Task<string?> InstallAsync(DistributionTask.Install install, CancellationToken cancellationToken)
    {
        var (version, installed) = (install.Version, source.Installed);
        if ((installed?.Version ?? 0) < version.Version && store.ListVersions().Count == 0) SaveOriginalFiles(installed?.Version ?? 0);
        store.Save(install.Bundle, version);
        if (installed?.BundleDigest != version.Digest
            && await recorder.InstallAsync(() => WriteFilesAsync(install, cancellationToken), cancellationToken) is { } error)
            return error;

        var loaded = await node.Host.QueryAsync(static ring => ring.Node.Distribution.LocalFileOrigin, cancellationToken);
        if (loaded.BundleDigest == version.Digest) return null;
        if (source.Committed is null && edits.IsFileEdited())
            return $"it runs from {Directory.ConfigurationFile}, which differs from that version. Run mbr config apply on that node.";
        return (await reload.ApplyAsync(null, cancellationToken)).Mistakes.FirstOrDefault()?.Message;
    }

    private async Task<string?> WriteFilesAsync(DistributionTask.Install install, CancellationToken cancellationToken)
    {
        var (version, content) = (install.Version, BundleContent.Unpack(install.Bundle.Content.Span));
        var record = new InstalledVersion(version.Version, version.Digest, InstalledVersion.DigestOf(content.File));
        var secrets = edits.AddCopiesOfEdits(content);
        if (await installer.InstallAsync(Directory, record, content.File, secrets, cancellationToken) is { } error) return error;
        source.SaveVersion(record, content.File, () => reload.Keys);
        DistributionLog.Installed(node.Logger, version.Version, Printable.Escape(version.Author), Directory.ConfigurationFile);
        return null;
    }

    /// <summary>Stores the loaded file, so that the first apply of a new or rebuilt cluster can be rolled back.</summary>
    private void SaveOriginalFiles(ulong version)
    {
        var original = new Bundle(BundledSecrets.Collect(reload.Offered).Pack());
        store.Save(original, new DesiredVersion(version, original.Digest, ""));
    }

    // A failed installation is retried every few seconds, so each error is logged only once.
    private void LogError(string? error)
    {
        if (error is not (null or UnmanagedError) && error != _loggedError) DistributionLog.NotInstalled(node.Logger, error);
        _loggedError = error;
    }
}
