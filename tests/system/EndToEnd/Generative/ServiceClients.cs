using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Membership.Namespaces;

namespace Membership.EndToEnd.Generative;

/// <summary>The clients of all services. They record when they were served, and which writes were acknowledged.</summary>
internal sealed class ServiceClients(NetworkNamespace client)
{
    private static readonly TimeSpan RequestInterval = TimeSpan.FromMilliseconds(100), RetryInterval = TimeSpan.FromMilliseconds(400);
    private static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(2);

    /// <summary>Longer than any fault, so that a client sees a late acknowledgement by a former primary.</summary>
    private static readonly TimeSpan PatientTimeout = TimeSpan.FromSeconds(30);

    private readonly ConcurrentDictionary<IPEndPoint, ConcurrentQueue<long>> _servedAt = [], _connectingAt = [];
    private readonly ConcurrentQueue<string> _acknowledgedByWriter = [], _acknowledgedByDatabase = [], _acknowledgedByMariaDb = [];
    private long _lastRecord;

    /// <summary>The virtual IP of each service. The backends are reached through the balancer.</summary>
    public static IReadOnlyDictionary<Service, IPEndPoint> Addresses { get; } = new Dictionary<Service, IPEndPoint>
    {
        [Service.Web] = ServiceCluster.Web,
        [Service.Writer] = ServiceCluster.Writer,
        [Service.Database] = ServiceCluster.Database,
        [Service.Backend] = ServiceCluster.Balancer,
        [Service.Site] = ServiceCluster.Site,
        [Service.MariaDb] = ServiceCluster.MariaDb,
    };

    public string Summary =>
        $"{_acknowledgedByWriter.Count} writes to the disk, {_acknowledgedByDatabase.Count} commits to PostgreSQL "
        + $"and {_acknowledgedByMariaDb.Count} to MariaDB";

    /// <summary>Runs the clients until cancelled. Each database copy has one too, so that a former primary is asked.</summary>
    public Task RunAsync(CancellationToken cancellationToken) => Task.WhenAll(
    [
        RepeatAsync(ServiceCluster.Web, FetchPageAsync, cancellationToken),
        RepeatAsync(ServiceCluster.Balancer, FetchPageAsync, cancellationToken),
        RepeatAsync(ServiceCluster.Site, FetchPageAsync, cancellationToken),
        RepeatAsync(ServiceCluster.MariaDb, InsertAsync, cancellationToken),
        RepeatAsync(ServiceCluster.Writer, AppendAsync, cancellationToken),
        RepeatAsync(ServiceCluster.Database, (server, token) => CommitAsync(server, RequestTimeout, token), cancellationToken),
        .. Enumerable.Range(1, 3).Select(node => RepeatAsync(
            new IPEndPoint(IPAddress.Parse($"10.0.0.{node}"), ServiceCluster.Database.Port),
            (server, token) => CommitAsync(server, PatientTimeout, token), cancellationToken)),
    ]);

    /// <summary>Returns the services that have answered no request between two <see cref="Stopwatch"/> timestamps.</summary>
    public IEnumerable<Service> ListUnavailable(long from, long to) =>
        Addresses.Keys.Where(service => !GetAnswers(Addresses[service]).Any(at => at >= from && at <= to));

    /// <summary>
    /// Returns when the service's client next began to connect. An earlier attempt may wait for a lost packet until it times out, so it
    /// proves nothing about a service that has just returned. A client that kept its connection counts as connecting after that timeout.
    /// </summary>
    public long FindNextAttempt(Service service, long after) =>
        GetAttempts(Addresses[service]).Where(at => at >= after)
            .Append(after + (long)((RequestTimeout + RetryInterval).TotalSeconds * Stopwatch.Frequency)).Min();

    /// <summary>Describes the acknowledged writes that these services no longer have.</summary>
    public async Task<List<string>> FindLostWritesAsync(Service services)
    {
        return
        [
            .. await FindAsync(Service.Writer, "the shared disk", _acknowledgedByWriter, async () =>
                [.. (await RequestAsync(ServiceCluster.Writer, "list\n", PatientTimeout, CancellationToken.None)).Split('\n')]),
            .. await FindAsync(Service.Database, "the database", _acknowledgedByDatabase, () => QueryAsync("select n from records")),
            .. await FindAsync(Service.MariaDb, "MariaDB", _acknowledgedByMariaDb, () =>
                QueryMariaDbAsync("select n from lab.records", PatientTimeout, CancellationToken.None)),
        ];

        async Task<IEnumerable<string>> FindAsync(Service service, string name, ConcurrentQueue<string> log, Func<Task<List<string>>> read)
        {
            if (!services.HasFlag(service)) return [];
            var acknowledged = log.ToArray();
            return acknowledged.Except(await read()).Select(record => $"{name} has lost the acknowledged record {record}");
        }
    }

    /// <summary>Returns true if the primary's commits wait for both other copies.</summary>
    public async Task<bool> AreCopiesInSyncAsync()
    {
        try
        {
            return await QueryAsync("select count(*) from pg_stat_replication where sync_state in ('sync', 'quorum')") is ["2"];
        }
        catch (Exception e) when (IsOutage(e))
        {
            return false;
        }
    }

    private static bool IsOutage(Exception e) => e is IOException or SocketException or OperationCanceledException;

    private async Task<List<string>> QueryAsync(string query)
    {
        using var timeout = new CancellationTokenSource(PatientTimeout);
        await using var stream = await ConnectAsync(ServiceCluster.Database, timeout.Token);
        await PostgresConnection.LogInAsync(stream, timeout.Token);
        return await PostgresConnection.QueryAsync(stream, query, timeout.Token);
    }

    private ConcurrentQueue<long> GetAnswers(IPEndPoint server) => _servedAt.GetOrAdd(server, static _ => []);

    private ConcurrentQueue<long> GetAttempts(IPEndPoint server) => _connectingAt.GetOrAdd(server, static _ => []);

    private async Task RepeatAsync(
        IPEndPoint server, Func<IPEndPoint, CancellationToken, Task> use, CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            var pause = RequestInterval;
            GetAttempts(server).Enqueue(Stopwatch.GetTimestamp());
            try
            {
                await use(server, cancellationToken);
            }
            catch (Exception e) when (IsOutage(e))
            {
                pause = RetryInterval;   // It shows as a gap between the answers.
            }

            await Task.Delay(pause, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task FetchPageAsync(IPEndPoint server, CancellationToken cancellationToken)
    {
        var response = await RequestAsync(server, "GET / HTTP/1.0\r\n\r\n", RequestTimeout, cancellationToken);
        if (response.StartsWith("HTTP/1.1 200", StringComparison.Ordinal)) GetAnswers(server).Enqueue(Stopwatch.GetTimestamp());
    }

    private async Task AppendAsync(IPEndPoint server, CancellationToken cancellationToken)
    {
        var record = $"{Interlocked.Increment(ref _lastRecord)}";
        if (await RequestAsync(server, $"{record}\n", RequestTimeout, cancellationToken) != $"{record}\n") return;
        _acknowledgedByWriter.Enqueue(record);
        GetAnswers(server).Enqueue(Stopwatch.GetTimestamp());
    }

    private async Task InsertAsync(IPEndPoint server, CancellationToken cancellationToken)
    {
        var record = $"{Interlocked.Increment(ref _lastRecord)}";
        await QueryMariaDbAsync($"insert into lab.records values ({record})", RequestTimeout, cancellationToken);
        _acknowledgedByMariaDb.Enqueue(record);
        GetAnswers(server).Enqueue(Stopwatch.GetTimestamp());
    }

    private async Task<List<string>> QueryMariaDbAsync(string query, TimeSpan limit, CancellationToken cancellationToken)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(limit);
        await using var stream = await ConnectAsync(ServiceCluster.MariaDb, timeout.Token);
        await MariaDbConnection.LogInAsync(stream, timeout.Token);
        return await MariaDbConnection.QueryAsync(stream, query, timeout.Token);
    }

    /// <summary>Commits records on one connection until it fails.</summary>
    private async Task CommitAsync(IPEndPoint server, TimeSpan limit, CancellationToken cancellationToken)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(RequestTimeout);
        await using var stream = await ConnectAsync(server, timeout.Token);
        await PostgresConnection.LogInAsync(stream, timeout.Token);
        while (true)
        {
            timeout.CancelAfter(limit);
            if (await PostgresConnection.QueryAsync(stream, "select pg_is_in_recovery()", timeout.Token) is ["f"])
            {
                var record = $"{Interlocked.Increment(ref _lastRecord)}";
                await PostgresConnection.QueryAsync(stream, $"insert into records values ({record})", timeout.Token);
                _acknowledgedByDatabase.Enqueue(record);
                GetAnswers(server).Enqueue(Stopwatch.GetTimestamp());
            }

            await Task.Delay(RequestInterval, cancellationToken);
        }
    }

    private async Task<string> RequestAsync(IPEndPoint server, string request, TimeSpan limit, CancellationToken cancellationToken)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(limit);
        using var reader = new StreamReader(await ConnectAsync(server, timeout.Token), Encoding.ASCII);
        await reader.BaseStream.WriteAsync(Encoding.ASCII.GetBytes(request), timeout.Token);
        return await reader.ReadToEndAsync(timeout.Token);
    }

    private async Task<NetworkStream> ConnectAsync(IPEndPoint server, CancellationToken cancellationToken)
    {
        var socket = client.OpenSocket(SocketType.Stream, ProtocolType.Tcp);
        try
        {
            await socket.ConnectAsync(server, cancellationToken);
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}
