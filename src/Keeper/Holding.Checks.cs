using Membership.Keeper.Resources;
using Membership.KeeperContract;

namespace Membership.Keeper;

/// <content>Health checks of a running resource, and reporting of its degraded states.</content>
internal sealed partial class Holding
{
    /// <summary>The shorter health check interval that applies until the first check succeeds.</summary>
    private static readonly TimeSpan FirstCheckInterval = TimeSpan.FromMilliseconds(200);

    /// <summary>A degraded state is reported to the daemon only if it lasts at least this long.</summary>
    private static readonly TimeSpan ToldAfter = TimeSpan.FromSeconds(1);

    /// <summary>The minimum interval between reports of the same kind of problem. The reason text may change each time, because it can contain times and counters.</summary>
    private static readonly TimeSpan ToldAgainAfter = TimeSpan.FromSeconds(10);

    private readonly TaskCompletionSource _stuck = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _toldAt;

    /// <summary>Completes when a stop has failed for the first time. The stop is retried after that.</summary>
    public Task Stuck => _stuck.Task;

    /// <summary>The kind and description of the resource's current problem, or null if it has none.</summary>
    public (HeldTrouble Kind, string Reason)? Trouble { get; private set; }

    /// <summary>Repeats the health check after a start until it succeeds. Returns null on success, otherwise the reason for the failure.</summary>
    private async Task<string?> FirstCheckAsync(CancellationToken cancellationToken)
    {
        if (_resource.CheckInterval is not { } interval) return null;
        var started = TimeProvider.System.GetTimestamp();
        while (await _resource.CheckAsync(cancellationToken) is { Health: not Health.Works } wrong)
        {
            if (wrong.Health == Health.HasEnded) return wrong.Said;
            if (TimeProvider.System.GetElapsedTime(started) > _resource.StartLimit) return $"did not become healthy within {_resource.StartLimit.TotalSeconds} s: {wrong.Said}";
            await Task.Delay(interval < FirstCheckInterval ? interval : FirstCheckInterval, cancellationToken);
        }

        return null;
    }

    /// <summary>Repeats the health check until its result is conclusive. Returns null if the resource is healthy, otherwise the reason.</summary>
    private async Task<string?> AskAsync(CancellationToken cancellationToken)
    {
        var began = TimeProvider.System.GetTimestamp();
        for (var questions = 1; ; questions++)
        {
            var finding = await _resource.CheckAsync(cancellationToken);
            var lasted = TimeProvider.System.GetElapsedTime(began);
            if (finding.Health == Health.Works)
            {
                if (Trouble is not null) Become(HeldState.Running, "is running");
                return null;
            }

            var isOver = finding.Health switch
            {
                Health.IsSilent => Silence.IsAnswer(questions, lasted, finding.IsAlive),
                Health.Changes => lasted >= _resource.StartLimit + StopTimeout,   // A manual restart may take this long.
                _ => true,
            };
            if (isOver) return finding.Said;
            if (lasted >= ToldAfter) Ail(finding.Health == Health.IsSilent ? HeldTrouble.Unknown : HeldTrouble.Starting, finding.Said);
            await Task.Delay(Silence.AskAgain, cancellationToken);
        }
    }

    private void Ail(HeldTrouble kind, string reason)
    {
        if (Trouble is { } known && known.Kind == kind && (known.Reason == reason || TimeProvider.System.GetElapsedTime(_toldAt) < ToldAgainAfter)) return;
        (Trouble, _toldAt) = ((kind, reason), TimeProvider.System.GetTimestamp());
        _changed(this);
        if (kind is HeldTrouble.Stuck) _stuck.TrySetResult();
    }
}
