namespace Membership.Partitions.Actors;

/// <summary>
/// The only state through which actors affect each other without an event. Leases need real durations, which Coyote's timers lack.
/// </summary>
/// <remarks>Coyote runs one actor at a time, so this needs no lock.</remarks>
internal sealed class VirtualTime(IEnumerable<ActorId> actors)
{
    public static readonly Instant Start = new Instant(0) + TimeSpan.FromMinutes(1);

    /// <summary>Alarms are rounded up to 20 ms, so that the timers of several nodes fire together and race.</summary>
    private const long GridNanoseconds = 20_000_000;

    private readonly OrderedDictionary<ActorId, Instant> _alarms = new(actors.Select(actor => KeyValuePair.Create(actor, Start)));

    public Instant Now { get; set; } = Start;

    /// <summary>The number of events that have been sent and not yet handled. The first one is a tick.</summary>
    public int PendingEvents { get; set; } = 1;

    public bool IsTickPending { get; set; } = true;

    public Instant NextAlarm => _alarms.Values.Min();

    public bool NeedsTick => !IsTickPending && (PendingEvents == 0 || NextAlarm <= Now);

    public void SetAlarm(ActorId actor, Instant at) =>
        _alarms[actor] = at == Instant.Never ? at : new((at.Nanoseconds + GridNanoseconds - 1) / GridNanoseconds * GridNanoseconds);

    public List<ActorId> TakeDueAlarms()
    {
        var due = _alarms.Where(alarm => alarm.Value <= Now).Select(alarm => alarm.Key).ToList();
        foreach (var actor in due) _alarms[actor] = Instant.Never;
        return due;
    }

    public static Instant Earlier(Instant left, Instant right) => left < right ? left : right;

    public static string Format(Instant at) => FormattableString.Invariant($"{(at - Start).TotalSeconds:F3} s");
}
