using System.Collections.Concurrent;
using System.Diagnostics.Metrics;

namespace Membership.Client.Replicas;

/// <summary>Turns the events of one replica into metrics, warnings and calls of the application's callbacks.</summary>
internal sealed class ReplicaReporter(string name, string title, ReplicaOptions options, MembershipClientOptions client)
{
    /// <summary>A shorter wait is part of an ordinary change of the list.</summary>
    private const int TicksUntilWarning = 12;

    private static readonly ConcurrentDictionary<ReplicaReporter, ReplicaStatus> Running = ObserveRunningReplicas();
    private static readonly Histogram<double> WriteDuration = ClientTelemetry.CreateDurationHistogram(
        "membership.state.write.duration", "Time from a write to replicated state until it is applied locally.");
    private static readonly Counter<long> FailedWrites = ClientTelemetry.Meter.CreateCounter<long>(
        "membership.state.write.failed", "{write}", "Failed writes to replicated state, by whether the outcome is indeterminate.");
    private static readonly Counter<long> Exceptions = ClientTelemetry.Meter.CreateCounter<long>(
        "membership.state.apply.exceptions", "{exception}", "Commands for which Apply threw, by type.");
    private static readonly Counter<long> Transferred = ClientTelemetry.Meter.CreateCounter<long>(
        "membership.state.transfer", "By", "Size of the snapshots that were sent and received.");
    private static readonly Counter<long> Losses = ClientTelemetry.Meter.CreateCounter<long>(
        "membership.state.lost", "{generation}", "Generations that have replaced an earlier one.");
    private static readonly Counter<long> Unparked = ClientTelemetry.Meter.CreateCounter<long>(
        "membership.state.park.failed", "{copy}", "Copies that may have been the last, and that no daemon has stored.");

    private readonly KeyValuePair<string, object?> _tag = new("state", name);
    private long _ticksInPhase;
    private string? _lastThrown;

    public void OnWritten(long startedAt)
    {
        if (WriteDuration.Enabled) WriteDuration.Record(client.TimeProvider.GetElapsedTime(startedAt).TotalSeconds, _tag);
    }

    public void OnWriteFailed(ReplicatedWriteException failure) => FailedWrites.Add(1, _tag, new("indeterminate", failure.IsIndeterminate));

    public void OnApplyThrew(Exception thrown)
    {
        _lastThrown = $"{thrown.GetType().Name}: {thrown.Message.TrimEnd('.')}";
        Exceptions.Add(1, _tag, new("error.type", thrown.GetType().FullName));
    }

    public void OnTransferred(string direction, int bytes) => Transferred.Add(bytes, _tag, new("direction", direction));

    public void OnFailure(string warning, Exception failure)
    {
        BackgroundWork.ReportFailure(failure);
        client.RaiseWarning(warning);
    }

    public void Warn(string warning) => client.RaiseWarning(warning);

    public void OnDiverged() => Warn(
        $"{title} reloads, because Apply threw for a command in only some replicas. Where it did not throw, the command has taken "
        + $"effect, even if its writer got the exception. The last exception here: {_lastThrown ?? "none"}.");

    public void OnStateLost(long generation)
    {
        Losses.Add(1, _tag);
        string loss = $"{title} lost all its listed replicas. Generation {generation} may lack earlier writes.";
        client.RaiseWarning(loss);
        if (options.LogLoss is { } log) ThreadPool.QueueUserWorkItem(_ => BackgroundWork.RunAndReportFailure(() => log(loss)));
        if (options.OnStateLost is { } notify)
            ThreadPool.QueueUserWorkItem(_ => BackgroundWork.RunAndReportFailure(() => notify(generation)));
    }

    public void OnNotParked(string cause, Exception failure)
    {
        Unparked.Add(1, _tag);
        string danger = $"{title} could not be parked, so it ends with this process unless another replica has it. {cause}";
        OnFailure(danger, failure);

        // The process may exit before the thread pool passes on the warning.
        if (options.LogNotParked is { } log) BackgroundWork.RunAndReportFailure(() => log(danger));
    }

    /// <summary>Reports a changed status, and warns once of a lasting wait. Calls must not overlap.</summary>
    public void OnTick(ReplicaStatus status)
    {
        Running.TryGetValue(this, out var former);
        if (status.Phase == ReplicaPhase.Stopped) Running.TryRemove(this, out _);
        else Running[this] = status;
        _ticksInPhase = status.Phase == former?.Phase ? _ticksInPhase + 1 : 0;
        if (_ticksInPhase == TicksUntilWarning && status.Phase != ReplicaPhase.Active) client.RaiseWarning(status.Description);
        if (status != former && options.OnStatusChanged is { } notify) BackgroundWork.RunAndReportFailure(() => notify(status));
    }

    private static ConcurrentDictionary<ReplicaReporter, ReplicaStatus> ObserveRunningReplicas()
    {
        var running = new ConcurrentDictionary<ReplicaReporter, ReplicaStatus>();
        ClientTelemetry.Meter.CreateObservableGauge(
            "membership.state.replicas",
            () => running.Select(static each => new Measurement<int>(
                each.Value.Replicas, each.Key._tag, new("phase", ReplicaPhaseText.GetCode(each.Value.Phase)))),
            "{replica}", "Listed replicas of a replicated state, by the phase of the local one.");
        return running;
    }
}
