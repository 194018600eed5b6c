using Membership.Configuration;
using Membership.Daemon.Alerts;
using Membership.Daemon.Alerts.Incidents;
using Membership.Daemon.Tests.Problems;
using Membership.Daemon.Timeline;
using Membership.V1;
using ResourceState = Membership.Failover.ResourceState;

namespace Membership.Daemon.Tests.Alerts;

/// <summary>Plays the events, states and problems of services that fail. The service job runs with job-ip, and db runs alone.</summary>
internal sealed class FailingServices
{
    private readonly AlertCluster _cluster;
    private readonly Dictionary<string, ServiceFacts> _services = new()
    {
        ["job"] = new("job-ip", "n1"),
        ["job-ip"] = new("job-ip", "n1"),
        ["db"] = new("db", "n1"),
    };

    private readonly Dictionary<string, ServiceRecord> _records;
    private int _eventCount;

    public FailingServices(AlertCluster cluster)
    {
        _cluster = cluster;
        var running = new ServiceRecord(default).WithState(ResourceState.Running);
        _records = _services.Keys.ToDictionary(static name => name, _ => running);
        cluster.Facts = new IncidentFacts(_services) { Members = ["n1", "n2", "n3"], Records = _records };
        cluster.SecondPassed = () =>
        {
            foreach (var name in _services.Keys) _records[name] = _records[name].AdvanceTo(_records[name].At + TimeSpan.FromSeconds(1));
        };
    }

    public string Node => _services["job"].Owner!;

    /// <summary>Lets a service fail once. The table forgets that at once, as it does at a retry.</summary>
    public void Fail(string name = "job")
    {
        var failed = ProblemFactsBuilder.CreateResourceStatus(ResourceState.Starting, 1, "", (1, 1, "exit 1"));
        _records[name] = _records[name].CountFailures(failed, []).CountFailures(failed with { Failures = [] }, []);
        _cluster.Observe(
            new AlertEvent(AlertKinds.ResourceFailed, $"{++_eventCount}", default, name, $"{name} failed on {_services[name].Owner}"));
    }

    public void Move(string to, bool hasOutsideCause = false, string? orderedTo = null)
    {
        foreach (var name in (string[])["job-ip", "job"])
        {
            var move = AlertEvent.CreateMove($"{++_eventCount}", default, name, _services[name].Owner!, to);
            _services[name] = _services[name] with { Owner = to, MovedTo = orderedTo ?? _services[name].MovedTo };
            _cluster.Observe(move with { HasOutsideCause = hasOutsideCause });
        }
    }

    public void SetNonCritical() => _services["job"] = _services["job"] with { FailsAlone = true };

    public void SetRunning(bool isRunning) =>
        _records["job"] = _records["job"].WithState(isRunning ? ResourceState.Running : ResourceState.Stopped);

    /// <summary>Replaces the problems. An outage of job also affects job-ip.</summary>
    public void List(string? kind, ProblemLevel level = ProblemLevel.Warning)
    {
        _cluster.Problems.Clear();
        if (kind is not null) _cluster.Problems.Add(new Problem { Id = $"{kind}:job", Level = level });
        if (kind == "resource-down") _cluster.Problems.Add(new Problem { Id = $"{kind}:job-ip", Level = level, ShownWith = $"{kind}:job" });
    }

    /// <summary>Crashes four times on each node, and then stays down for a growing pause. Ends with the service running.</summary>
    public void Crash(int runSeconds, int forSeconds)
    {
        for (var (elapsed, count, pause) = (0, 1, 2); elapsed < forSeconds; count++)
        {
            Fail();
            if (count % 12 == 0)
            {
                SetRunning(false);
                List("resource-down", ProblemLevel.Critical);
                _cluster.Run(pause);
                (elapsed, pause) = (elapsed + pause, Math.Min(pause * 2, 60));
                SetRunning(true);
            }

            if (count >= 3) List("resource-failures");
            if (count % 4 == 0) Move($"n{(count / 4 % 3) + 1}");
            _cluster.Run(runSeconds);
            elapsed += runSeconds;
        }
    }
}
