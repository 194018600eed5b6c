using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text.Json;
using Membership.Namespaces;

namespace Membership.EndToEnd.Generative;

/// <summary>Runs <c>mbr status</c> outside the hosts, so that neither a pause nor a power loss affects the command itself.</summary>
internal sealed class HeadlineReader(DebianLab lab)
{
    /// <summary>The answers "healthy", with the <see cref="Stopwatch"/> timestamps between which they were given.</summary>
    public ConcurrentQueue<(string Host, long AskedAt, long AnsweredAt)> Healthy { get; } = [];

    /// <summary>Returns the cluster state that a node reports, and the texts of its problems.</summary>
    public (string State, string Problems) Read(string host)
    {
        var askedAt = Stopwatch.GetTimestamp();
        var (output, error) = RunMbr(host, "status");
        if (output.Length == 0 || JsonElement.Parse(output) is var status && !status.TryGetProperty("state", out var state))
            return ("no answer", output + error);
        if (state.ValueEquals("healthy")) Healthy.Enqueue((host, askedAt, Stopwatch.GetTimestamp()));
        var problems = status.GetProperty("problems").EnumerateArray().ToList();

        // A run has more failures than the hourly limit of fencings allows for. The operator acknowledges that warning.
        foreach (var problem in problems.Where(static problem => problem.GetProperty("hidden_ms").GetInt64() == 0))
        {
            if ($"{problem.GetProperty("id")}" is var id && id.StartsWith("fence-limit", StringComparison.Ordinal))
                RunMbr(host, "problem", "hide", id, "--for", "8h");
        }

        return ($"{state}", string.Join(' ', problems.Select(static problem => problem.GetProperty("text"))));
    }

    private (string Output, string Error) RunMbr(string host, params ReadOnlySpan<string> arguments)
    {
        var (_, output, error) = ExternalCommand.Execute(
            "env",
            [
                $"DOTNET_ROOT={ExecutablesUnderTest.DotnetRoot}", ExecutablesUnderTest.CliPath, .. arguments, "--json", "--timeout", "3s",
                "--socket", lab.GetPath(host, "/run/membership/api.sock"),
            ]);
        return (output, error);
    }
}
