using System.Diagnostics;
using Membership.Namespaces;

namespace Membership.EndToEnd.Generative;

/// <summary>One round of the test: its steps, its random choices, and the harm for which its steps are a cause.</summary>
/// <remarks>The choices depend only on the seed and the round's number, so a run can be repeated from any round.</remarks>
internal sealed class Round
{
    private readonly Dictionary<string, Service> _mayEnd = [];
    private readonly HashSet<string> _mayBeFenced = [];
    private readonly Action<string> _log;
    private readonly Service _targetService;
    private readonly int _nodeOffset;

    /// <param name="log">Records a step for the report of a failure.</param>
    public Round(DebianLab lab, ProcessCensus census, Random random, Action<string> log)
    {
        (Lab, Census, Random, _log) = (lab, census, random, log);
        _targetService = Choose(Service.Web, Service.Writer, Service.Database, Service.Site, Service.MariaDb);
        _nodeOffset = Choose(0, 0, 1, 2);
    }

    /// <summary>The <see cref="Stopwatch"/> timestamp at which the round began.</summary>
    public long BeganAt { get; } = Stopwatch.GetTimestamp();

    public DebianLab Lab { get; }

    public ProcessCensus Census { get; }

    public Random Random { get; }

    /// <summary>The node that the round is aimed at, which is most often the owner of a service.</summary>
    public string Node => field ??= GetNodeAfter(Census.FindOwner(_targetService) ?? "n1", _nodeOffset);

    /// <summary>A second node to aim at.</summary>
    public string Neighbour => GetNodeAfter(Node, 1);

    /// <summary>The node on which the operator types. Only faults of the whole cluster hit it.</summary>
    public string Console => GetNodeAfter(Node, 2);

    /// <summary>The host that was paused, and the timestamp at which it was resumed.</summary>
    public (string Host, long ResumedAt)? Pause { get; set; }

    /// <summary>The services that the operator has stopped during this round.</summary>
    public Service Stopped { get; set; }

    /// <summary>The services that may restart during this round, but must then run on the same host.</summary>
    public Dictionary<Service, string> FixedOwners { get; } = [];

    public string GetOwner(Service service) =>
        Census.FindOwner(service) ?? throw new InvalidOperationException($"{service} does not run in a recovered cluster");

    public T Choose<T>(params ReadOnlySpan<T> choices) => choices[Random.Next(choices.Length)];

    /// <summary>Declares that a step is a cause for these services to end on these hosts.</summary>
    public void AllowEnd(Service services, params IEnumerable<string> hosts)
    {
        foreach (var host in hosts) _mayEnd[host] = _mayEnd.GetValueOrDefault(host) | services;
    }

    /// <summary>Declares that a step is a cause for a service to restart if it runs on this host, but no cause for it to move.</summary>
    public void AllowRestart(Service service, string host)
    {
        AllowEnd(service, host);
        FixedOwners[service] = GetOwner(service);
    }

    /// <summary>Declares that a step is a cause to fence these hosts.</summary>
    public void AllowFencing(params IEnumerable<string> hosts)
    {
        AllowEnd(Service.All, hosts);
        AllowRewinds();
        _mayBeFenced.UnionWith(hosts);
    }

    /// <summary>Declares that the primary may fail. A secondary that is ahead of its successor is then stopped for a rewind.</summary>
    public void AllowRewinds() => AllowEnd(Service.Database, Lab.Names);

    public bool MayEnd(Service service, string host) => _mayEnd.GetValueOrDefault(host).HasFlag(service);

    public bool MayBeFenced(string host) => _mayBeFenced.Contains(host);

    public void Log(string step) => _log(step);

    /// <summary>Runs a command on the operator's node. It must succeed.</summary>
    public Task TypeAsync(string command) => TypeAsync(Console, command);

    public Task TypeAsync(string node, string command)
    {
        Log($"{node}# {command}");
        return Task.Run(() => Lab.Run(node, command));
    }

    /// <summary>Lets a fault last for a random time in this range.</summary>
    public Task EndureAsync(string fault, double secondsMin, double secondsMax)
    {
        var seconds = Math.Round(secondsMin + (Random.NextDouble() * (secondsMax - secondsMin)), 2);
        Log($"{fault} for {seconds} s");
        return Task.Delay(TimeSpan.FromSeconds(seconds));
    }

    public string GetNodeAfter(string node, int offset) =>
        Lab.Names[(Lab.Names.ToList().IndexOf(node) + offset) % Lab.Names.Count];
}
