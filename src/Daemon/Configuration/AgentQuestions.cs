using System.ComponentModel;
using System.Diagnostics;
using System.Text;

namespace Membership.Daemon.Configuration;

/// <summary>What this machine knows of a fence agent.</summary>
/// <param name="IsThere">The program is on this machine.</param>
/// <param name="Metadata">What it says of itself; null: nothing that can be read.</param>
/// <param name="Problem">Why, as it reads after "it"; empty with metadata.</param>
internal sealed record AgentAnswer(bool IsThere, AgentMetadata? Metadata, string Problem);

/// <summary>Asks the fence agents on this machine which parameters they take. No agent speaks to its device for that.</summary>
internal static class AgentQuestions
{
    /// <summary>How long an agent may take to print its metadata.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    private static readonly string[] Folders = ["/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"];

    /// <summary>The answer of each agent that the configuration names.</summary>
    /// <param name="configuration">Names them.</param>
    /// <param name="timeout">An agent that takes longer is killed.</param>
    public static async Task<IReadOnlyDictionary<string, AgentAnswer>> AskAsync(ClusterConfiguration configuration, TimeSpan timeout)
    {
        string[] agents = [.. configuration.Nodes.SelectMany(static node => node.Fence).SelectMany(static level => level).Select(static device => device.Agent).Distinct()];
        var answers = await Task.WhenAll(agents.Select(agent => AskAsync(agent, timeout)));
        return agents.Zip(answers).ToDictionary(static each => each.First, static each => each.Second, StringComparer.Ordinal);
    }

    /// <summary>The answer of one agent, which is killed after <paramref name="timeout"/>.</summary>
    public static async Task<AgentAnswer> AskAsync(string agent, TimeSpan timeout)
    {
        if (Folders.Select(folder => Path.Combine(folder, agent)).FirstOrDefault(File.Exists) is not { } program) return new AgentAnswer(false, null, "is not there");
        var start = new ProcessStartInfo(program, ["-o", "metadata"]) { UseShellExecute = false, RedirectStandardInput = true, RedirectStandardOutput = true, RedirectStandardError = true, WorkingDirectory = "/" };
        start.Environment.Clear();
        start.Environment["PATH"] = string.Join(':', Folders);
        start.Environment["LC_ALL"] = "C.UTF-8";
        start.Environment["PYTHONWARNINGS"] = "ignore";   // the last line of standard error is quoted as the reason for a failure
        using var limit = new CancellationTokenSource(timeout);
        try
        {
            if (await BackgroundStart.RunAsync(start, static process => process.Start(), limit.Token) is not { } begun) return new AgentAnswer(true, null, $"does not start within {Units.Text(timeout)}");
            using var process = begun;
            return await ReadAsync(process, timeout, limit.Token);
        }
        catch (Exception cannot) when (cannot is Win32Exception or IOException or AggregateException)   // the last: from Kill
        {
            return new AgentAnswer(true, null, $"cannot be started: {cannot.Message}");
        }
    }

    private static async Task<AgentAnswer> ReadAsync(Process process, TimeSpan timeout, CancellationToken cancellationToken)
    {
        try
        {
            process.StandardInput.Close();
            var complaint = ReadAsync(process.StandardError, cancellationToken);
            var text = await ReadAsync(process.StandardOutput, cancellationToken);
            if (text.Length > AgentMetadata.LengthMax) return new AgentAnswer(true, null, $"prints more than {Units.Text((long)AgentMetadata.LengthMax)}");
            if (AgentMetadata.Parse(text) is { } metadata) return new AgentAnswer(true, metadata, "");
            var last = (await complaint).Split('\n', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries).LastOrDefault("");
            return new AgentAnswer(true, null, last.Length == 0 ? "prints no metadata" : $"prints no metadata but {Printable.Value(Printable.Text(last, 200))}");
        }
        catch (OperationCanceledException)
        {
            return new AgentAnswer(true, null, $"does not answer within {Units.Text(timeout)}");
        }
        finally
        {
            BackgroundStart.Kill(process);   // also one that goes on printing, and what it has started
        }
    }

    /// <summary>All, or a little more than metadata may have.</summary>
    private static async Task<string> ReadAsync(StreamReader from, CancellationToken cancellationToken)
    {
        var text = new StringBuilder();
        var buffer = new char[4096];
        for (int count; text.Length <= AgentMetadata.LengthMax && (count = await from.ReadAsync(buffer, cancellationToken)) > 0;) text.Append(buffer, 0, count);
        return text.ToString();
    }
}
