using Membership.Keeper.Resources;
using Membership.KeeperContract;

namespace Membership.Keeper;

/// <content>How a resource is while it is held, as its checks say.</content>
internal sealed partial class Holding
{
    /// <summary>Until the first success a check is repeated more often.</summary>
    private static readonly TimeSpan FirstCheckInterval = TimeSpan.FromMilliseconds(200);

    /// <summary>What is over sooner than this is not told.</summary>
    private static readonly TimeSpan ToldAfter = TimeSpan.FromSeconds(1);

    /// <summary>Reasons may have times and numbers in them: another one for the same trouble is told no sooner than this.</summary>
    private static readonly TimeSpan ToldAgainAfter = TimeSpan.FromSeconds(10);

    private readonly TaskCompletionSource _stuck = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _toldAt;

    /// <summary>Completes when a stop has failed for the first time. The stop is retried after that.</summary>
    public Task Stuck => _stuck.Task;

    /// <summary>What is wrong with it, and a sentence; null: it is as its state says.</summary>
    public (HeldTrouble Kind, string Reason)? Trouble { get; private set; }

    /// <summary>Returns why it did not come to work; null: it works.</summary>
    private async Task<string?> FirstCheckAsync(CancellationToken cancellationToken)
    {
        if (_resource.CheckInterval is not { } interval) return null;
        var started = TimeProvider.System.GetTimestamp();
        while (await _resource.CheckAsync(cancellationToken) is { Health: not Health.Works } wrong)
        {
            if (wrong.Health == Health.HasEnded) return wrong.Said;
            if (TimeProvider.System.GetElapsedTime(started) > _resource.StartLimit) return $"did not begin to work within {_resource.StartLimit.TotalSeconds} s: {wrong.Said}";
            await Task.Delay(interval < FirstCheckInterval ? interval : FirstCheckInterval, cancellationToken);
        }

        return null;
    }

    /// <summary>Asks until there is an answer. Null: it works; else what is wrong.</summary>
    private async Task<string?> AskAsync(CancellationToken cancellationToken)
    {
        var began = TimeProvider.System.GetTimestamp();
        for (var questions = 1; ; questions++)
        {
            var finding = await _resource.CheckAsync(cancellationToken);
            var lasted = TimeProvider.System.GetElapsedTime(began);
            if (finding.Health == Health.Works)
            {
                if (Trouble is not null) Become(HeldState.Running, "runs");
                return null;
            }

            var isOver = finding.Health switch
            {
                Health.IsSilent => Silence.IsAnswer(questions, lasted, finding.IsAlive),
                Health.Changes => lasted >= _resource.StartLimit + StopTimeout,   // as a restart by hand may take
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
