using Membership.Daemon.Infrastructure;
using Membership.Daemon.Timeline;
using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.Tests.Problems;

/// <summary>Passes resource states through a timeline, and provides the latest with the records of its services.</summary>
internal sealed class ServiceObserver
{
    private readonly ClusterTimeline _timeline =
        new(new NodeId(1), new CurrentConfiguration(new ProblemFactsBuilder(3).Facts.Configuration), new TimelineMemory());

    public FailoverState State { get; private set; } = FailoverState.Unknown;

    public void Add(FailoverState state, Instant now) => _timeline.OnResources(now, State = state);

    public IReadOnlyDictionary<string, ServiceRecord> GetServices(Instant now) => _timeline.GetServices(now);

    public Daemon.Problems.ProblemFacts GetFacts(Instant now) =>
        new ProblemFactsBuilder(3) { Resources = State, ResourceTime = now }.Facts with { Services = GetServices(now) };
}
