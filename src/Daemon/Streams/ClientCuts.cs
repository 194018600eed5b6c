using System.Globalization;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Streams;

/// <summary>Logs each client that is disconnected for reading too slowly, and remembers when that last happened. Shared by all services. Thread-safe.</summary>
/// <remarks>Repeated lines are collapsed (see <see cref="LineFolding"/>), so a client that keeps reconnecting cannot flood the log.</remarks>
internal sealed class ClientCuts(ILogger logger, TimeProvider time) : IAbility
{
    /// <summary>The maximum number of a client's groups that a log line names. Further groups are only counted.</summary>
    public const int GroupsNamedMax = 8;

    /// <summary>The disconnect reason for a client whose unread events were overwritten in the log.</summary>
    public const string Overtaken = "the client read too slowly, and its unread events were overwritten.";

    /// <summary>Formats the disconnect reason for a client that has stopped reading.</summary>
    /// <param name="what">A verb phrase that describes the client's behaviour, such as <c>did not read</c>.</param>
    /// <param name="time">How long the client was stalled.</param>
    public static string Stalled(string what, TimeSpan time) => string.Create(CultureInfo.InvariantCulture, $"the client {what} for {time.TotalSeconds} s while events were pending.");

    private static readonly TimeSpan FlushPace = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private readonly LineFolding _folding = new(time);
    private long? _last;

    /// <summary>The time since a slow client was last disconnected, or null if none was.</summary>
    public TimeSpan? Since
    {
        get
        {
            lock (_gate) return _last is { } last ? time.GetElapsedTime(last) : null;
        }
    }

    /// <summary>Records and logs that a slow client is being disconnected.</summary>
    /// <param name="open">The client's stream, which is then counted as disconnected for slowness.</param>
    /// <param name="who">The identity of the client.</param>
    /// <param name="what">A noun phrase for the stream that the client loses, such as <c>its watch of group g</c>.</param>
    /// <param name="why">The reason for the disconnection, as one sentence.</param>
    /// <param name="then">How the client can recover, without the final full stop.</param>
    public void Add(StreamGate.OpenStream open, string who, string what, string why, string then)
    {
        open.CutOff();
        lock (_gate)
        {
            _last = time.GetTimestamp();
            if (_folding.Admit($"{who} from {what}")) Log.ClientCut(logger, who, what, why, then);
        }
    }

    /// <summary>Formats a list of groups for the log. The list is sorted and truncated to the first few names.</summary>
    public static string Name(IReadOnlyCollection<string> groups)
    {
        if (groups.Count == 0) return "no group";
        var named = string.Join(", ", groups.Order(StringComparer.Ordinal).Take(GroupsNamedMax).Select(static group => Text.Printable.Text(group)));
        return groups.Count <= GroupsNamedMax ? named : $"{named} and {groups.Count - GroupsNamedMax} more";
    }

    IEnumerable<Task> IAbility.Start(CancellationToken cancellationToken) => [RunAsync(cancellationToken)];

    /// <summary>Periodically logs the summaries of collapsed lines, and flushes the remaining ones when cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        using var timer = new PeriodicTimer(FlushPace, time);
        try
        {
            while (await timer.WaitForNextTickAsync(cancellationToken)) TellFolded(static folding => folding.Due());
        }
        catch (OperationCanceledException)
        {
            // The daemon is shutting down.
        }
        TellFolded(static folding => folding.All());
    }

    private void TellFolded(Func<LineFolding, IReadOnlyList<LineFolding.Folded>> take)
    {
        lock (_gate)
        {
            foreach (var line in take(_folding)) Log.ClientCutAgain(logger, line.What, line.Count, line.Seconds);
            var lost = _folding.TakeLost();
            if (lost > 0) Log.ClientCutsLeftOut(logger, lost, LineFolding.LinesPerSecondMax);
        }
    }
}
