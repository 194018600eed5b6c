using System.Globalization;
using Membership.Cli.Resources;
using Membership.Client;
using Membership.V1;

namespace Membership.Cli.Status;

/// <summary>Merges a daemon's view, quorum and resource watches into one stream of text lines, in arrival order. The quorum and resource watches are optional.</summary>
internal sealed class StatusEvents : IAsyncDisposable
{
    private readonly CommandContext _context;
    private readonly WatchStream<View> _views;
    private readonly WatchStream<Quorum> _verdicts;
    private readonly WatchStream<ResourceTable> _tables;
    private readonly Queue<string> _lines = [];
    private Dictionary<string, string>? _phrases;
    private Task<View> _view;
    private Task<Quorum>? _verdict;
    private Task<ResourceTable>? _table;

    /// <summary>Starts the view, quorum and resource watches.</summary>
    public StatusEvents(CommandContext context, MembershipClient daemon, CancellationToken cancellationToken)
    {
        _context = context;
        _views = new WatchStream<View>(context, null, token => daemon.WatchViewsAsync(0, token), cancellationToken);
        _verdicts = new WatchStream<Quorum>(context, null, token => daemon.WatchQuorumAsync(0, token), cancellationToken);
        _tables = new WatchStream<ResourceTable>(context, null, daemon.Resources.WatchAsync, cancellationToken);
        _view = _views.NextAsync();
        _verdict = _verdicts.NextAsync();
        _table = _tables.NextAsync();
    }

    /// <summary>Waits for the next event and returns it as a line prefixed with the time of day.</summary>
    public async Task<string> NextAsync()
    {
        string? line;
        while (!_lines.TryDequeue(out line))
        {
            var arrived = await Task.WhenAny([_view, .. new Task?[] { _verdict, _table }.OfType<Task>()]);
            if (arrived == _verdict)
            {
                if (await OfferedAsync(_verdict) is { } verdict)
                    _lines.Enqueue($"quorum {QuorumText.Line(verdict)}");
                _verdict = _verdict.IsCompletedSuccessfully ? _verdicts.NextAsync() : null;
            }
            else if (arrived == _table)
            {
                if (await OfferedAsync(_table) is { } table)
                    AddWays(table);
                _table = _table.IsCompletedSuccessfully ? _tables.NextAsync() : null;
            }
            else
            {
                _lines.Enqueue(ViewText.Line(await _view));
                _view = _views.NextAsync();
            }
        }
        return Escape.ForTerminal($"{_context.Host.Time.GetLocalNow().ToString("HH:mm:ss", CultureInfo.InvariantCulture)}  {line}");
    }

    public async ValueTask DisposeAsync()
    {
        await _views.DisposeAsync();
        await _verdicts.DisposeAsync();
        await _tables.DisposeAsync();
    }

    // Returns null if the daemon does not support an optional watch or has closed it. The view watch alone is sufficient.
    private static async Task<T?> OfferedAsync<T>(Task<T> pending) where T : class
    {
        try
        {
            return await pending;
        }
        catch (CliException unknown) when (unknown.Entry == ErrorCatalogue.NotOffered || unknown.Entry == ErrorCatalogue.StreamEnded)
        {
            return null;
        }
    }

    // Queues a line for each resource whose state changed. The first table is only the baseline, because the screen already shows it.
    private void AddWays(ResourceTable table)
    {
        if (!table.Quorate) return;   // Quorum loss has its own line, and a new view's members are about to exchange newer state.
        var text = new ResourceText(table);
        var phrases = table.Resources.ToDictionary(static resource => resource.Name, text.Phrase);
        if (_phrases is { } earlier)
            foreach (var resource in table.Resources.Where(resource => earlier.GetValueOrDefault(resource.Name) != phrases[resource.Name]))
                _lines.Enqueue(text.Sentence(resource));
        _phrases = phrases;
    }
}
