using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using Membership.Namespaces;

namespace Membership.Bench.Failover.Databases;

/// <summary>A commit that a machine has acknowledged at a <see cref="Stopwatch"/> timestamp.</summary>
internal sealed record AcknowledgedCommit(long Number, EmulatedMachine Machine, long At);

/// <summary>A client that commits a numbered row every 10 ms on whichever machine is the primary.</summary>
/// <remarks>Each machine has its own connection and thread, so that the client's timeouts are not part of the measured pause.</remarks>
internal sealed class DatabaseWriter : IAsyncDisposable
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(10);

    private readonly FailoverTestBed _bed;
    private readonly ConcurrentQueue<AcknowledgedCommit> _commits = new();
    private readonly CancellationTokenSource _stopping = new();
    private readonly Task[] _threads;
    private long _lastNumber;

    /// <summary>Creates the table on the primary, and starts writing.</summary>
    public DatabaseWriter(FailoverTestBed bed, IEnumerable<EmulatedMachine> servers, EmulatedMachine primary)
    {
        _bed = bed;
        Query(primary, "create table records (n bigint primary key)");
        _threads =
        [
            .. servers.Select(server => Task.Factory.StartNew(
                () => bed.Network.RunInNamespace(FailoverTestBed.ClientHost, () => KeepWriting(server)), CancellationToken.None,
                TaskCreationOptions.LongRunning, TaskScheduler.Default)),
        ];
    }

    /// <summary>Returns the commits in the order of their acknowledgement.</summary>
    public List<AcknowledgedCommit> ListCommits() => [.. _commits.OrderBy(static commit => commit.At)];

    /// <summary>Returns the number of acknowledged rows that a machine does not have.</summary>
    public int CountMissingRows(EmulatedMachine machine)
    {
        var acknowledged = ListCommits().ConvertAll(static commit => commit.Number.ToString(CultureInfo.InvariantCulture));
        return acknowledged.Except(Query(machine, "select n from records")).Count();
    }

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await Task.WhenAll(_threads);
        _stopping.Dispose();
    }

    private List<string> Query(EmulatedMachine machine, string statement)
    {
        List<string> rows = [];
        _bed.Network.RunInNamespace(FailoverTestBed.ClientHost, () =>
        {
            using var connection = PostgresConnection.Open(VirtualNetwork.Address(machine.HostNumber));
            rows = connection.Query(statement);
        });
        return rows;
    }

    private void KeepWriting(EmulatedMachine machine)
    {
        while (Pause())
        {
            try
            {
                using var connection = PostgresConnection.Open(VirtualNetwork.Address(machine.HostNumber));
                do
                {
                    if (connection.Query("select pg_is_in_recovery()") is not ["f"]) continue;
                    var number = Interlocked.Increment(ref _lastNumber);
                    connection.Query(string.Create(CultureInfo.InvariantCulture, $"insert into records values ({number})"));
                    _commits.Enqueue(new AcknowledgedCommit(number, machine, Stopwatch.GetTimestamp()));
                }
                while (Pause());
            }
            catch (IOException)
            {
                // This is the outage that is being measured.
            }
        }
    }

    private bool Pause() => !_stopping.Token.WaitHandle.WaitOne(Interval);
}
