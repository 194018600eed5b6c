using System.Globalization;
using Membership.Cli.Resources;
using Membership.Client;
using Membership.Text;
using Membership.V1;

namespace Membership.Cli.Status;

/// <summary>
/// Merges a daemon's view, quorum and resource watches into one stream of text lines, in arrival order. The quorum and resource watches are
/// optional.
/// </summary>
internal sealed class StatusEventStream : IAsyncDisposable
{
    private readonly CommandContext _context;
    private readonly WatchStream<View> _views;
    private readonly WatchStream<Quorum> _quorumStates;
    private readonly WatchStream<ResourceTable> _tables;
    private readonly Queue<string> _lines = [];
    private Dictionary<string, string>? _lastResourceStates;
    private Task<View> _nextView;
    private Task<Quorum>? _nextQuorumState;
    private Task<ResourceTable>? _nextTable;

    /// <summary>Starts the view, quorum and resource watches.</summary>
    public StatusEventStream(CommandContext context, MembershipClient daemon, CancellationToken cancellationToken)
    {
        _context = context;
        _views = new WatchStream<View>(context, null, token => daemon.WatchViewsAsync(0, token), cancellationToken);
        _quorumStates = new WatchStream<Quorum>(context, null, token => daemon.WatchQuorumAsync(0, token), cancellationToken);
        _tables = new WatchStream<ResourceTable>(context, null, daemon.Resources.WatchAsync, cancellationToken);
        _nextView = _views.NextAsync();
        _nextQuorumState = _quorumStates.NextAsync();
        _nextTable = _tables.NextAsync();
    }

    /// <summary>Waits for the next event and returns it as a line prefixed with the time of day.</summary>
    public async Task<string> NextAsync()
    {
        string? line;
        while (!_lines.TryDequeue(out line))
        {
            var arrived = await Task.WhenAny([_nextView, .. new Task?[] { _nextQuorumState, _nextTable }.OfType<Task>()]);
            if (arrived == _nextQuorumState)
            {
                if (await AwaitOptionalAsync(_nextQuorumState) is { } quorumState)
                    _lines.Enqueue($"quorum {QuorumFormatter.FormatLine(quorumState)}");
                _nextQuorumState = _nextQuorumState.IsCompletedSuccessfully ? _quorumStates.NextAsync() : null;
            }
            else if (arrived == _nextTable)
            {
                if (await AwaitOptionalAsync(_nextTable) is { } table)
                    AddResourceChanges(table);
                _nextTable = _nextTable.IsCompletedSuccessfully ? _tables.NextAsync() : null;
            }
            else
            {
                _lines.Enqueue(ViewFormatter.FormatLine(await _nextView));
                _nextView = _views.NextAsync();
            }
        }
        return Escape.ForTerminal($"{_context.Host.Time.GetLocalNow().ToString("HH:mm:ss", CultureInfo.InvariantCulture)}  {line}");
    }

    public async ValueTask DisposeAsync()
    {
        await _views.DisposeAsync();
        await _quorumStates.DisposeAsync();
        await _tables.DisposeAsync();
    }

    // Returns null if the daemon has closed an optional watch. The view watch alone is sufficient.
    private static async Task<T?> AwaitOptionalAsync<T>(Task<T> pending) where T : class
    {
        try
        {
            return await pending;
        }
        catch (CliException ended) when (ended.Entry == ErrorCatalogue.StreamEnded)
        {
            return null;
        }
    }

    // Queues a line for each resource whose state changed. The first table is only the baseline, because the screen already shows it.
    private void AddResourceChanges(ResourceTable table)
    {
        if (!table.Quorate) return;   // Quorum loss has its own line, and a new view's members are about to exchange newer state.
        var text = new ResourceFormatter(table);
        var states = table.Resources.ToDictionary(static resource => resource.Name, text.FormatState);
        if (_lastResourceStates is { } earlier)
            foreach (var resource in table.Resources.Where(resource => earlier.GetValueOrDefault(resource.Name) != states[resource.Name]))
                _lines.Enqueue(text.Describe(resource));
        _lastResourceStates = states;
    }
}
