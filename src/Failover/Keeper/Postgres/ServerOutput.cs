using System.Diagnostics.CodeAnalysis;
using System.Text;
using System.Text.RegularExpressions;
using Membership.Keeper.Processes;
using Membership.Keeper.Resources;

namespace Membership.Keeper.Postgres;

/// <summary>The output of a server: the administrator's log file if there is one, or else the keeper's log of the resource.</summary>
[SuppressMessage("Design", "CA1001", Justification = "Close disposes of the output when the run ends.")]
internal sealed partial class ServerOutput(PostgresSettings settings, OwnedFiles files, RunContext run)
{
    private const int TailBytes = 32 * 1024;
    private const UnixFileMode DebianMode = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead;

    private static readonly string[] Levels = ["FATAL:", "PANIC:", "LOG:"];

    private ServiceOutput? _output;
    private (string Path, long Start)? _file;
    private string _lastError = "";

    /// <summary>The last fatal error of the current server, as a suffix for a message.</summary>
    public string ErrorSuffix
    {
        get
        {
            _output?.LogPipe.Flush();
            var tail = ReadTail();
            var error = (Array.FindLast(tail, KilledChild().IsMatch) ?? Array.FindLast(tail, IsFatal))?.Trim() ?? _lastError;

            // Without the time stamp, so that the same error is the same text.
            var start = Levels.Max(level => error.IndexOf(level, StringComparison.Ordinal));
            return error.Length > 0 ? $": {ProgramOutput.Quote(error[Math.Max(start, 0)..])}" : "";
        }
    }

    /// <summary>Why the configured file is not used, or empty.</summary>
    public string Problem { get; private set; } = "";

    /// <summary>Begins to follow the output of a server. Returns the keeper's pipe, and the file that takes its place, if any.</summary>
    public (string Pipe, string? File) Open()
    {
        (_lastError, Problem) = ("", "");
        _file = OpenFile();
        if (_output is null)
        {
            var pipe = run.OpenOutput();
            pipe.FilterLines(line =>
            {
                if (IsFatal(line) && !KilledChild().IsMatch(_lastError)) _lastError = line.Trim();
                return line;
            });
            _output = new ServiceOutput(pipe);
        }

        return (_output.LogPipe.Path, _file?.Path);
    }

    public void Close()
    {
        _output?.Dispose();
        _output = null;
    }

    private (string Path, long Start)? OpenFile()
    {
        if ((settings.Log ?? FindDebianFile()) is not { } path) return null;
        try
        {
            var options = new FileStreamOptions
            {
                Mode = FileMode.Append,
                Access = FileAccess.Write,
                Share = FileShare.ReadWrite,
                UnixCreateMode = DebianMode,
            };
            using var file = files.Run(() => new FileStream(path, options));
            return (path, file.CanSeek ? file.Length : 0);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            var problem = $"until its next start, the server logs to the keeper's log, because {path} cannot be written: {e.Message}";
            run.Log(problem);
            Problem = settings.Log is null ? "" : problem;
            return null;
        }
    }

    /// <summary>Returns the file to which <c>pg_ctlcluster</c> would send the output, or null for another layout.</summary>
    private string? FindDebianFile()
    {
        if (settings.Config?.Split('/') is not ["", "etc", "postgresql", var version, var name, _]) return null;
        var link = $"/etc/postgresql/{version}/{name}/log";
        return files.Exists(link) ? link : $"/var/log/postgresql/postgresql-{version}-{name}.log";
    }

    private string[] ReadTail()
    {
        if (_file is not var (path, start)) return [];
        try
        {
            using var file = files.Run(() => File.OpenHandle(path, share: FileShare.ReadWrite));
            var (length, tail) = (RandomAccess.GetLength(file), new byte[TailBytes]);
            var from = Math.Max(length - TailBytes, length < start ? 0 : start);   // A rotation may have truncated the file.
            return Encoding.UTF8.GetString(tail, 0, RandomAccess.Read(file, tail, from)).Split('\n');
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or NotSupportedException)
        {
            return [];   // The message that wanted the error is reported without it.
        }
    }

    /// <summary>Matches the report of a signal in any language. A child that exits with code 1 has logged a better cause.</summary>
    [GeneratedRegex(@"\(PID[ =]*[0-9]+\)[^0-9]*([2-9]|1[0-9])")]
    private static partial Regex KilledChild();

    /// <summary>A server logs in English until it admits clients; see <see cref="ManagedSettings"/>.</summary>
    private static bool IsFatal(string line) =>
        line.StartsWith("postgres: ", StringComparison.Ordinal) || KilledChild().IsMatch(line)
        || ((line.Contains("FATAL:", StringComparison.Ordinal) || line.Contains("PANIC:", StringComparison.Ordinal))
            && !line.Contains("the database system is", StringComparison.Ordinal)
            && !line.Contains("connection to client lost", StringComparison.Ordinal));
}
