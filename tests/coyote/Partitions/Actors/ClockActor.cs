namespace Membership.Partitions.Actors;

/// <summary>
/// Jumps to the next alarm when all actors are idle. During a <see cref="Race"/>, the time also passes whenever Coyote schedules this
/// actor, so a node that Coyote starves is stalled, and a starved network delays its packets.
/// </summary>
internal sealed class ClockActor : ClusterActor
{
    private bool _isHealed;

    protected override void Handle(Event e)
    {
        var time = Cluster.Time;
        switch (e)
        {
            case Tick:
                time.IsTickPending = false;
                if (time.PendingEvents == 0 && time.NextAlarm > Now) time.Now = time.NextAlarm;
                break;
            case Race { Steps: > 0 } race when !_isHealed:
                time.Now += race.Step;
                Send(Id, new Race(race.Steps - 1, race.Step));
                break;
            case Heal:
                _isHealed = true;
                break;
        }

        foreach (var actor in time.TakeDueAlarms()) Send(actor, new Alarm());
    }
}
