using Membership.Keeper.Resources;
using Membership.KeeperContract;

namespace Membership.Keeper.Copies;

/// <summary>Assembles the status of a copy for the daemon, and publishes it when it has changed. Thread-safe.</summary>
/// <param name="notify">Called after <see cref="Published"/> has changed.</param>
internal sealed class CopyStatusPublisher(string name, RunContext run, Action notify)
{
    /// <summary>Every member processes each report, so lag and progress alone change it at most this often.</summary>
    private static readonly TimeSpan FigureInterval = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan RebuildErrorLifetime = TimeSpan.FromMinutes(1);

    private readonly Lock _gate = new();
    private KeeperEvent.CopyObserved _current = new(name, run.Record.StartNumber, new CopyObservation(CopyState.Idle));
    private KeeperEvent.CopyObserved? _published;
    private long _publishedAt;
    private (string Text, long At)? _rebuildError;

    /// <summary>The status without its observation, which may not have been published yet.</summary>
    public KeeperEvent.CopyObserved Current
    {
        get
        {
            lock (_gate) return _current;
        }
    }

    /// <summary>The last published status. If an order has been accepted since, it says so, because it then proves nothing.</summary>
    public KeeperEvent.CopyObserved? Published
    {
        get
        {
            lock (_gate)
                return _published is { } last && last.LastOrder != _current.LastOrder
                    ? last with { LastOrder = _current.LastOrder, IsBusy = true }
                    : _published;
        }
    }

    /// <summary>The error of the last order, which is shown unless the observation has its own explanation.</summary>
    public string LastError { get; set; } = "";

    /// <summary>Shows the error of a rebuild, which is not retried and may leave the copy replicating as before.</summary>
    /// <param name="error">Null when a rebuild begins.</param>
    public void SetRebuildError(string? error)
    {
        lock (_gate) _rebuildError = error is null ? null : (error, run.Time.GetTimestamp());
    }

    public void OnAccepted(ulong order) => Update(status => status with { LastOrder = order, IsBusy = true });

    public void OnEnded(ulong order) => Update(status => status.LastOrder == order ? status with { IsBusy = false } : status);

    public void Update(Func<KeeperEvent.CopyObserved, KeeperEvent.CopyObserved> change)
    {
        lock (_gate) _current = change(_current);
    }

    public void Publish(CopyObservation observation)
    {
        lock (_gate)
        {
            var isWorking = observation.Activity is CopyState.Following or CopyState.Copying;
            var detail = observation.Detail.Length > 0 || isWorking ? observation.Detail : LastError;
            if (_rebuildError is var (error, at) && run.Time.GetElapsedTime(at) < RebuildErrorLifetime
                && observation.Activity != CopyState.Copying)
                detail = CopyObservation.RebuildFailed + error;
            var next = _current with { Data = observation with { Detail = run.HideSecrets(detail) } };
            var isFigureDue = run.Time.GetElapsedTime(_publishedAt) >= FigureInterval;
            if (_published is { } last && (isFigureDue ? AreEqual(last, next) : AreEqual(WithoutFigures(last), WithoutFigures(next))))
                return;
            (_published, _publishedAt) = (next, run.Time.GetTimestamp());
        }

        notify();
    }

    private static bool AreEqual(KeeperEvent left, KeeperEvent right) =>
        KeeperJson.SerializeLine(left).AsSpan().SequenceEqual(KeeperJson.SerializeLine(right));

    private static KeeperEvent.CopyObserved WithoutFigures(KeeperEvent.CopyObserved status) => status with
    {
        Data = status.Data with
        {
            Progress = null,
            Replay = null,
            Connected = status.Data.Connected?.Select(static each => each with { LagBytes = 0 }).ToList(),
        },
    };
}
