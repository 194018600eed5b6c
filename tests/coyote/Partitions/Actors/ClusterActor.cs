namespace Membership.Partitions.Actors;

/// <summary>An actor in virtual time. Each handler runs at one instant, and its events are sent when it has returned.</summary>
internal abstract class ClusterActor : Actor
{
    private static readonly Type[] EventTypes = [.. typeof(Tick).Assembly.GetTypes().Where(type => type.BaseType == typeof(Event))];

    private readonly Queue<(ActorId Target, Event Event)> _outbox = new();

    public TestCluster Cluster { get; private set; } = null!;   // set before the first event

    public Topology Topology => Cluster.Topology;

    public Instant Now => Cluster.Time.Now;

    /// <summary>The time at which the actor wants its next <see cref="Alarm"/>. Each actor gets a first one at the start.</summary>
    protected virtual Instant Deadline => Instant.Never;

    /// <summary>Has Coyote choose one of the options.</summary>
    public T Choose<T>(params ReadOnlySpan<T> options) => options[RandomInteger(options.Length)];

    public void Send(ActorId target, Event e)
    {
        Cluster.Time.PendingEvents++;
        _outbox.Enqueue((target, e));
    }

    protected abstract void Handle(Event e);

    // A receive loop takes a fifth of the processor time of [OnEventDoAction], which starts a new operation for each burst of events.
    protected override async Task OnInitializeAsync(Event initialEvent)
    {
        Cluster = (TestCluster)initialEvent;
        var time = Cluster.Time;
        while (await ReceiveEventAsync(EventTypes) is not Stop and var e)
        {
            time.PendingEvents--;
            Handle(e);
            time.SetAlarm(Id, Deadline);
            if (time.NeedsTick)
            {
                time.IsTickPending = true;
                Send(Cluster.Clock, new Tick());
            }

            while (_outbox.TryDequeue(out var next)) SendEvent(next.Target, next.Event);
        }

        RaiseHaltEvent();
    }
}
