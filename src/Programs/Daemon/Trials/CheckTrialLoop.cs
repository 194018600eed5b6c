using Grpc.Core;
using Membership.Daemon.Resources;
using Membership.Daemon.Ring;
using Membership.Daemon.Views;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.ResourceTypes;

namespace Membership.Daemon.Trials;

/// <summary>Repeats the committed health checks that have yet to pass on this node, and tells the members when one has.</summary>
internal sealed class CheckTrialLoop(
    DaemonContext node, ResourceHistory resources, ResourceOperationSubmitter operations, KeeperTrialClient keeper, TimeProvider time)
    : IDaemonModule
{
    private volatile IReadOnlyList<FailedTrial> _failures = [];

    /// <summary>The checks that did not pass in the latest round.</summary>
    public IReadOnlyList<FailedTrial> Failures => _failures;

    IEnumerable<Task> IDaemonModule.Start(CancellationToken cancellationToken) => [RunAsync(cancellationToken)];

    private async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            while (true)
            {
                var unproven = TrialSelection.ListUnprovenChecks(operations.Current.State, node.LocalNodeId);
                var checks = unproven.Select(static spec => HealthCheckChange.Read(spec.Settings)).OfType<HealthSettings>().ToList();
                var limit = TimeSpan.FromMilliseconds(checks.Max(static check => (int?)check.TimeoutMs) ?? 0);
                _failures = await keeper.TryChecksAsync(unproven, node.CurrentConfiguration.Value, limit, cancellationToken);
                var passed = unproven.ExceptBy(_failures.Select(static each => each.Name), static spec => spec.Name);
                foreach (var spec in passed) await SubmitAsync(new Operation.CheckPassed(spec.Name, spec.Settings), cancellationToken);

                // A start that fails the previous check must get a trial before it times out, even if the new check is rare.
                var pauseMs = checks.Min(static check => (int?)Math.Min(check.EveryMs, HealthSettings.DefaultEveryMs)) ?? Timeout.Infinite;
                await WaitForChangeAsync(unproven, TimeSpan.FromMilliseconds(pauseMs), cancellationToken);
            }
        }
        catch (Exception stopped) when (stopped is OperationCanceledException or RingStoppedException)
        {
            // The daemon is stopping.
        }
    }

    private async Task SubmitAsync(Operation passed, CancellationToken cancellationToken)
    {
        try
        {
            await operations.SubmitAsync(passed, withdrawReason: "the trial is repeated", cancellationToken);
        }
        catch (RpcException)
        {
            // The view makes no decisions. The check stays unproven, so a later round tries it again.
        }
    }

    private async Task WaitForChangeAsync(List<ResourceSpec> tried, TimeSpan pause, CancellationToken cancellationToken)
    {
        using var timer = new CancellationTokenSource(pause, time);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timer.Token);
        try
        {
            for (var seen = operations.Current; IsUnchanged(seen.State); seen = operations.Current)
                await resources.WaitForNewerRevisionAsync(seen.Revision, limit.Token);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            // The pause has ended.
        }

        bool IsUnchanged(FailoverState state) =>
            TrialSelection.ListUnprovenChecks(state, node.LocalNodeId).Select(Identify).SequenceEqual(tried.Select(Identify));

        static (string, string) Identify(ResourceSpec spec) => (spec.Name, spec.Settings);
    }
}
