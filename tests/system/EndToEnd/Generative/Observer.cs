using System.Collections.Concurrent;
using System.Diagnostics;
using Membership.Bench.Addresses;
using Membership.Namespaces;

namespace Membership.EndToEnd.Generative;

/// <summary>Watches the cluster from outside, and judges it by what its clients and the hosts' process tables show.</summary>
internal sealed class Observer : IAsyncDisposable
{
    private static readonly TimeSpan CensusInterval = TimeSpan.FromMilliseconds(250), HeadlineInterval = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan RecoveryTimeout = TimeSpan.FromMinutes(2), ServingTimeout = TimeSpan.FromSeconds(200);

    /// <summary>An earlier answer after a lasting fault may come from a service that is about to end, as after the grace.</summary>
    private static readonly long SteadyTicks = 30 * Stopwatch.Frequency;

    /// <summary>How long a service may be down while the headline says "healthy". It covers the slowest health check.</summary>
    private static readonly long DetectionTicks = 8 * Stopwatch.Frequency;

    /// <summary>How long a lock's former holder may work after its paused host has resumed. Fencing tokens exist for this.</summary>
    private static readonly long ResumeTicks = 2 * Stopwatch.Frequency;

    private static readonly Service[] Locks = [Service.Lock, Service.LongLock];

    private readonly DebianLab _lab;
    private readonly ServiceClients _clients;
    private readonly HeadlineReader _headlines;
    private readonly VirtualIpMonitor _addresses;
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _watching;
    private readonly ConcurrentQueue<string> _doubleMounts = [];

    public Observer(DebianLab lab)
    {
        (_lab, _clients, Census) = (lab, new ServiceClients(lab.GetNetwork(DebianLab.Client)), new ProcessCensus(lab));
        _headlines = new HeadlineReader(lab);
        _addresses = new VirtualIpMonitor(
            lab.GetNetwork(DebianLab.Client), lab.GetNetwork(DebianLab.Prober), "eth0",
            [.. ServiceClients.Addresses.Values.Select(static server => server.Address)], pingInterval: TimeSpan.FromSeconds(1));
        _watching = Task.WhenAll(
            Task.Run(() => _clients.RunAsync(_stop.Token)), RepeatAsync(CensusInterval, _ => InspectHosts()),
            RepeatAsync(HeadlineInterval, turn => _headlines.Read(lab.Names[turn % lab.Names.Count])));
    }

    public ProcessCensus Census { get; }

    public string Summary =>
        $"{_clients.Summary} were acknowledged, {Locks.Sum(each => ReadTenures(each).Count)} commands ran under a lock, "
        + $"{Census.Ends.Count} processes ended, {_lab.ReadFencings().Count} hosts were fenced "
        + $"and {_headlines.Healthy.Count} headlines said healthy";

    /// <summary>Waits until all services answer, both locks have a new holder, every node is healthy, and all copies are in sync.</summary>
    public Task WaitForRecoveryAsync()
    {
        var since = Stopwatch.GetTimestamp();
        string? missing = null;
        return Eventually.HoldsAsync(
            "the recovery", RecoveryTimeout,
            async () => (missing = ListMissingSince(since).FirstOrDefault()) is null && await _clients.AreCopiesInSyncAsync(),
            () => missing ?? "a copy of the database is not in sync");
    }

    /// <summary>Waits until these services answer although a fault stays, and returns the time that this took.</summary>
    /// <param name="host">The host whose status explains a failure.</param>
    public Task<TimeSpan> WaitForServicesAsync(Service services, string host)
    {
        var steadyAt = Stopwatch.GetTimestamp() + SteadyTicks;
        return Eventually.HoldsAsync(
            "the services of the survivors", ServingTimeout, () => ListSilent().Count == 0,
            () => $"no answer from {string.Join(", ", ListSilent())}; {host} reports {_headlines.Read(host)}");

        List<Service> ListSilent() =>
        [
            .. _clients.ListUnavailable(Math.Max(steadyAt, Stopwatch.GetTimestamp() - Stopwatch.Frequency), long.MaxValue)
                .Where(service => services.HasFlag(service)),
        ];
    }

    /// <summary>Returns the violations so far.</summary>
    /// <param name="hosts">The hosts that are up.</param>
    /// <param name="serving">The services that answer.</param>
    public async Task<List<string>> JudgeAsync(IReadOnlyList<Round> rounds, IReadOnlyList<string> hosts, Service serving)
    {
        Census.Update();
        return
        [
            .. FindSecondOwners(rounds), .. await _clients.FindLostWritesAsync(serving), .. FindHarmWithoutCause(rounds),
            .. FindFalseHeadlines(rounds), .. FindWrongSourceAddresses(hosts),
        ];
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        _addresses.Dispose();
        await _watching;
        _stop.Dispose();
    }

    private IEnumerable<string> ListUnserved(long since) =>
        _clients.ListUnavailable(since, long.MaxValue).Select(static service => $"{service} does not answer");

    private IEnumerable<string> ListMissingSince(long since)
    {
        foreach (var text in ListUnserved(since)) yield return text;
        foreach (var each in Locks.Where(each => !ReadTenures(each).Any(tenure => tenure.FirstAt > since)))
            yield return $"{each} has no new holder";
        foreach (var host in _lab.Names)
        {
            var (state, problems) = _headlines.Read(host);
            if (state != "healthy") yield return $"{host} reports \"{state}\": {problems}";
        }

        foreach (var text in ListUnserved(Stopwatch.GetTimestamp() - Stopwatch.Frequency)) yield return text;
    }

    private IEnumerable<string> FindSecondOwners(IReadOnlyList<Round> rounds)
    {
        if (_addresses.GetResultsSince(rounds[^1].BeganAt).GetSplitBrainTime() is { Ticks: > 0 } time)
            yield return $"two hosts answered for one virtual IP for {time.TotalSeconds:0.00} s";
        if (Path.Join(_lab.SharedDirectory, "second-writer") is var note && File.Exists(note))
            yield return $"a second writer started on {File.ReadAllText(note)}";
        foreach (var text in _doubleMounts.Distinct()) yield return text;
        foreach (var each in Locks)
        {
            var tenures = ReadTenures(each);
            foreach (var (one, next) in tenures.Zip(tenures.Skip(1)))
            {
                var isResumed = FindRound(rounds, one.LastAt)?.Pause is var (host, at) && host == one.Host && one.LastAt < at + ResumeTicks;
                if (next.Token <= one.Token || (one.LastAt > next.FirstAt && !isResumed)) yield return $"{each} had {one} and {next}";
            }
        }
    }

    private IEnumerable<string> FindHarmWithoutCause(IReadOnlyList<Round> rounds)
    {
        var killedCommands =
            from each in Locks
            from tenure in ReadTenures(each).SkipLast(1)
            where !tenure.IsDone
            select new ServiceEnd(each, tenure.Host, tenure.LastAt + (Stopwatch.Frequency / 10));
        foreach (var (service, host, at) in Census.Ends.Concat(killedCommands))
        {
            if (FindRound(rounds, at)?.MayEnd(service, host) == false) yield return $"{service} ended on {host} without a cause";
        }

        foreach (var (time, host, _, _) in _lab.ReadFencings())
        {
            var at = Stopwatch.GetTimestamp() - (long)((DateTimeOffset.UtcNow - time).TotalSeconds * Stopwatch.Frequency);
            if (FindRound(rounds, at)?.MayBeFenced(host) != true) yield return $"{host} was fenced without a cause";
        }

        foreach (var (service, host) in rounds[^1].FixedOwners)
        {
            if (Census.FindOwner(service) != host) yield return $"{service} moved away from {host} without a cause";
        }
    }

    private IEnumerable<string> FindWrongSourceAddresses(IReadOnlyList<string> hosts) =>
        from host in _lab.Names.Index()
        where hosts.Contains(host.Item)
        let route = _lab.Execute(host.Item, "ip -oneline route get 10.0.0.201").Output
        where !route.Contains($" src 10.0.0.{host.Index + 1} ", StringComparison.Ordinal)
        select $"{host.Item} does not connect from its own address: {route}";

    private IEnumerable<string> FindFalseHeadlines(IReadOnlyList<Round> rounds) =>
        from headline in _headlines.Healthy
        where headline.AskedAt > rounds[^1].BeganAt
        let silentSince = headline.AskedAt - DetectionTicks
        from service in _clients.ListUnavailable(silentSince, headline.AnsweredAt)
        let retriedAt = _clients.FindNextAttempt(service, headline.AnsweredAt)
        where !rounds[^1].Stopped.HasFlag(service)
        where _clients.ListUnavailable(silentSince, retriedAt + Stopwatch.Frequency).Contains(service)
        select $"{headline.Host} reported \"healthy\" at {DateTime.UtcNow - Stopwatch.GetElapsedTime(headline.AnsweredAt):HH:mm:ss.ff} "
            + $"although {service} had not answered for {DetectionTicks / Stopwatch.Frequency} s, and did not answer the next request";

    private static Round? FindRound(IReadOnlyList<Round> rounds, long at) => rounds.LastOrDefault(round => round.BeganAt <= at);

    private List<LockTenure> ReadTenures(Service service) => LockHistory.Read(_lab.SharedDirectory, service);

    private void InspectHosts()
    {
        Census.Update();
        foreach (var disk in (string[])["shared-files", "shared-db"])
        {
            // A handover during the first pass would look like two mounts, so a second pass must confirm them.
            if (_lab.Names.Where(IsMounted).ToList().FindAll(IsMounted) is { Count: > 1 } hosts)
                _doubleMounts.Enqueue($"{string.Join(" and ", hosts)} had {disk} mounted at the same time");

            bool IsMounted(string host) => _lab.HasMounted(host, disk);
        }
    }

    private Task RepeatAsync(TimeSpan interval, Action<int> action) => Task.Factory.StartNew(
        () =>
        {
            for (var turn = 0; !_stop.Token.WaitHandle.WaitOne(interval); turn++) action(turn);
        },
        CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
}
