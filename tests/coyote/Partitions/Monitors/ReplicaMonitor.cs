using Membership.Partitions.Replicas;

namespace Membership.Partitions.Monitors;

/// <summary>I106 to I109, I118, I119, I129: replicas agree, no write is lost or doubled, and reads of a cache are fresh.</summary>
internal sealed class ReplicaMonitor : SafetyMonitor
{
    public sealed class Reported(Action<ReplicaHistory> report) : Event
    {
        public Action<ReplicaHistory> Report => report;
    }

    private ReplicaHistory? _history;

    [Start]
    [OnEventDoAction(typeof(Reported), nameof(OnReported))]
    private sealed class Watching : State;

    private void OnReported(Event e) => ((Reported)e).Report(_history ??= new ReplicaHistory(Fail));
}
