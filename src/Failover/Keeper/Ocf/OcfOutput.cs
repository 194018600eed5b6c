using Membership.Keeper.Output;
using Membership.Keeper.Processes;

namespace Membership.Keeper.Ocf;

/// <summary>Reads the lines that an agent prints: masks secrets, and keeps what explains the outcome of an action. Thread-safe.</summary>
internal sealed class OcfOutput
{
    public const string ExitReasonPrefix = "ocf-exit-reason:";

    private readonly Lock _gate = new();
    private readonly HashSet<string> _secrets = [];
    private volatile SecretScanner _scanner = new([]);
    private string _exitReason = "";
    private string _lastLine = "";

    /// <summary>Knows every secret that the agent has had.</summary>
    public SecretScanner Scanner => _scanner;

    /// <summary>The latest exit reason or else the last line, as a suffix for a message. Empty if the agent has printed nothing.</summary>
    public string Explanation
    {
        get
        {
            lock (_gate)
                return _exitReason.Length > 0 ? $": {ProgramOutput.Quote(_exitReason)}"
                    : _lastLine.Length > 0 ? $"; last output: {ProgramOutput.Quote(_lastLine)}"
                    : "";
        }
    }

    /// <summary>Masks this value from now on. Earlier secrets stay masked, because a running service may still print them.</summary>
    public void AddSecret(string secret)
    {
        lock (_gate)
        {
            if (_secrets.Add(secret)) _scanner = new SecretScanner(_secrets);
        }
    }

    public void BeginAction()
    {
        lock (_gate) (_exitReason, _lastLine) = ("", "");
    }

    /// <summary>Takes note of one line and returns it without secrets.</summary>
    public string ReadLine(string line)
    {
        lock (_gate)
        {
            line = _scanner.HideInOutput(line);
            if (line.StartsWith(ExitReasonPrefix, StringComparison.Ordinal)) _exitReason = line[ExitReasonPrefix.Length..].Trim();
            else if (!string.IsNullOrWhiteSpace(line)) _lastLine = line.Trim();
            return line;
        }
    }
}
