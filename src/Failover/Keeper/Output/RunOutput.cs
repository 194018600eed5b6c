using Membership.Keeper.Processes;
using Membership.KeeperContract;

namespace Membership.Keeper.Output;

/// <summary>The recent output of one run. It is redacted only when it is read, so that a failover does not wait for that.</summary>
/// <remarks>Thread-safe. Concurrent readers share one read, so a hung journal or secret file occupies only one thread.</remarks>
/// <param name="readSecrets">Returns the secrets that the run's programs would receive now.</param>
internal sealed class RunOutput(Func<List<string>> readSecrets)
{
    private readonly Lock _gate = new();
    private readonly OutputTail _tail = new();
    private readonly HashSet<string> _secrets = [];
    private Task<KeeperEvent.Output>? _reading;
    private DateTimeOffset? _endedAt;

    /// <summary>Reads the output up to a time, if a journal has it instead of the run's pipe.</summary>
    public Func<DateTimeOffset?, Task<string>>? ReadJournal { get; set; }

    /// <summary>Returns the destination for a pipe of the run. Notes the secrets too, because their files may change later.</summary>
    public OutputTail OpenTail()
    {
        _ = CreateScanner();
        return _tail;
    }

    /// <summary>Returns a message about the run without any secret that the run has had.</summary>
    public string HideSecrets(string message) => message.Length == 0 ? message : CreateScanner().HideInMessage(message);

    /// <summary>Excludes what later runs write to the journal.</summary>
    public void End(DateTimeOffset now)
    {
        lock (_gate) _endedAt = now;
    }

    public Task<KeeperEvent.Output> ReadAsync()
    {
        lock (_gate)
        {
            var endedAt = _endedAt;
            return _reading is { IsCompleted: false } ? _reading : _reading = Task.Run(() => ReadAsync(endedAt));
        }
    }

    private async Task<KeeperEvent.Output> ReadAsync(DateTimeOffset? endedAt)
    {
        try
        {
            // If the journal has nothing about a unit, the pipe may have an error of systemctl.
            var text = ReadJournal is { } read && await read(endedAt) is { Length: > 0 } journal ? OutputTail.Cut(journal) : _tail.Read();

            // A password in a line that is still being written may not be recognizable yet.
            if (endedAt is null) text = text[..(text.LastIndexOf('\n') + 1)];
            return new KeeperEvent.Output(CreateScanner().GetLastLines(text));
        }
        catch (Exception e) when (e is ResourceException or IOException or UnauthorizedAccessException)
        {
            return new KeeperEvent.Output([], e.Message);
        }
    }

    private SecretScanner CreateScanner()
    {
        var present = readSecrets();
        lock (_gate)
        {
            _secrets.UnionWith(present);
            return new SecretScanner(_secrets);
        }
    }
}
