using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Net.Sockets;
using Membership.Keeper.Processes;

namespace Membership.Keeper.Postgres;

/// <summary>The keeper's ways to ask the local server something, as its superuser through the Unix socket.</summary>
/// <param name="getSocketDirectory">Returns the directory of the server's socket, or throws if it has none.</param>
[SuppressMessage("Design", "CA1001", Justification = "Close ends the session whenever the server is stopped.")]
internal sealed class ServerConnection(
    int port, Func<string> getSocketDirectory, PostgresPrograms programs, ChildProcesses children, TimeProvider time)
{
    /// <summary>An expression that keeps its transaction from waiting for secondaries.</summary>
    public const string CommitLocally = "set_config('synchronous_commit', 'local', true)";

    private static readonly TimeSpan AnswerTimeout = TimeSpan.FromSeconds(5);

    /// <summary>The request for TLS, which a server answers with one byte before any authentication, and without a log line.</summary>
    private static readonly byte[] Greeting = [0, 0, 0, 8, 0x04, 0xD2, 0x16, 0x2F];

    private PsqlSession? _session;
    private int _timeouts;

    /// <summary>The last query got no answer in time. An error is an answer.</summary>
    public bool IsSilent => _timeouts > 0;

    /// <summary>Runs statements over the lasting connection. Not thread-safe.</summary>
    /// <exception cref="ResourceException">The server cannot be reached or does not answer, or a statement has failed.</exception>
    public async Task<string[][]> QueryAsync(IEnumerable<string> statements, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(AnswerTimeout, time);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeout.Token);
        try
        {
            // Only this backend may hang. It is replaced once, because on a hung disk each new one would hang too.
            if (_session is null or { HasEnded: true } || _timeouts == 2)
            {
                _session?.Dispose();
                _session = null;
                _session = new PsqlSession(programs.CreateSessionRequest(Describe([])), children);
            }

            List<string[]> rows = [];
            foreach (var statement in statements) rows.AddRange(await _session.QueryAsync(statement, limit.Token));
            _timeouts = 0;
            return [.. rows];
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            _timeouts++;
            throw new ResourceException($"a query got no answer within {AnswerTimeout.TotalSeconds} s");
        }
        catch (ResourceException)
        {
            _timeouts = 0;
            throw;
        }
    }

    /// <summary>Runs statements over a connection of their own, because they may take long. Thread-safe.</summary>
    public Task<string[][]> QuerySeparatelyAsync(
        IEnumerable<string> statements, Dictionary<string, string> environment, TimeSpan timeout, CancellationToken cancellationToken) =>
        programs.QueryAsync(Describe(environment), statements, timeout, cancellationToken);

    /// <summary>Returns whether the postmaster reacts to a new client. The lasting connection also works while it is frozen.</summary>
    public async Task<bool> DoesPostmasterAnswerAsync(CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(AnswerTimeout, time);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeout.Token);
        using var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
            var path = string.Create(CultureInfo.InvariantCulture, $"{getSocketDirectory()}/.s.PGSQL.{port}");
            await socket.ConnectAsync(new UnixDomainSocketEndPoint(path is ['@', .. var name] ? $"\0{name}" : path), limit.Token);
            await socket.SendAsync(Greeting, limit.Token);
            return await socket.ReceiveAsync(new byte[1], limit.Token) > 0;
        }
        catch (Exception e) when (
            e is SocketException or ResourceException || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested))
        {
            return false;
        }
    }

    public void Close()
    {
        _session?.Dispose();
        (_session, _timeouts) = (null, 0);
    }

    private Dictionary<string, string> Describe(Dictionary<string, string> environment)
    {
        var connection = new Dictionary<string, string>(environment)
        {
            ["PGHOST"] = getSocketDirectory(),
            ["PGPORT"] = port.ToString(CultureInfo.InvariantCulture),
            ["PGOPTIONS"] = "-c lc_messages=C",
        };
        connection.TryAdd("PGAPPNAME", "membership-keeper");
        return connection;
    }
}
