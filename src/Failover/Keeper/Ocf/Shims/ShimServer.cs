using System.Collections.Concurrent;
using System.Globalization;
using System.Runtime.CompilerServices;
using System.Text;
using Membership.Keeper.Processes;
using Membership.KeeperContract;
using Membership.Linux;
using Membership.Text;

namespace Membership.Keeper.Ocf.Shims;

/// <summary>Installs the shims and answers their calls, one at a time. Thread-safe.</summary>
/// <remarks>
/// The shim is a shell script, which starts much faster than a .NET program but cannot use a socket. It writes its arguments to
/// <c>calls/PID.request</c>, writes its PID to the pipe <c>calls/announce</c>, and reads the answer from the pipe <c>calls/PID.reply</c>.
/// </remarks>
internal sealed class ShimServer(OcfNodeState node, KeeperLog log)
{
    /// <summary>The variable that identifies the probe of a scan, as MEMBERSHIP_HOLD identifies a run.</summary>
    public const string ProbeVariable = "MEMBERSHIP_PROBE";

    private const string ScriptName = "ocf-shim";
    private const string RequestSuffix = ".request";
    private const int RequestBytesMax = 64 * 1024;
    private const int ReplyBytesMax = 1 << 20;

    private readonly Lock _gate = new();
    private readonly ConcurrentDictionary<string, ShimCaller> _callers = [];
    private readonly string _calls = Path.Combine(node.Directory, "calls");
    private readonly Dictionary<string, StrongBox<Task<string?>?>> _waitingCalls = [];   // by request path; used only by the serving thread
    private bool _isStarted;

    /// <param name="marker">The variable (NAME=VALUE) in the environment of the caller's processes.</param>
    public void Register(string marker, ShimCaller caller) => _callers[marker.Split('=', 2)[1]] = caller;

    public void Unregister(string marker) => _callers.TryRemove(marker.Split('=', 2)[1], out _);

    /// <summary>Installs the shims and begins to answer, unless that has happened already.</summary>
    /// <exception cref="ResourceException">The shims cannot be installed.</exception>
    public void Start()
    {
        lock (_gate)
        {
            if (_isStarted) return;
            InstallLinks();
            node.BeginPersisting();
            var announcements = NamedPipe.Open(Path.Combine(_calls, "announce"));
            node.Durable.Answered += () => FileCalls.TryWrite(announcements, "\n"u8);
            var serving = Task.Factory.StartNew(
                () => Serve(announcements), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
            serving.StopProcessOnFailure("answering the commands of OCF agents");   // Fatal: every call would hang.
            _isStarted = true;
        }
    }

    /// <summary>Links each command to the script. A copy would not do, because /run is usually mounted noexec.</summary>
    private void InstallLinks()
    {
        string[] places =
        [
            Path.Combine(AppContext.BaseDirectory, ScriptName),
            Path.GetFullPath($"../lib/membership/{ScriptName}", AppContext.BaseDirectory),
        ];
        var script = places.FirstOrDefault(File.Exists)
            ?? throw new ResourceException($"{places[^1]} is missing, which OCF agents need. Install the membership package again");
        try
        {
            Directory.CreateDirectory(_calls);
            Directory.CreateDirectory(node.ShimDirectory);
            foreach (var link in ShimCommands.Names.Select(name => Path.Combine(node.ShimDirectory, name)))
            {
                if (new FileInfo(link).LinkTarget == script) continue;
                File.Delete(link);
                File.CreateSymbolicLink(link, script);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new ResourceException($"cannot create {node.ShimDirectory}: {e.Message}");
        }
    }

    private unsafe void Serve(int announcements)
    {
        var buffer = stackalloc byte[4096];
        var entry = new Libc.PollEntry { Descriptor = announcements, Events = Libc.PollIn };
        while (true)
        {
            // An announcement only wakes the thread. Listing the directory also finds the calls that were announced to an earlier keeper.
            while (Libc.Read(announcements, buffer, 4096) > 0) continue;
            try
            {
                foreach (var request in Directory.GetFiles(_calls, $"*{RequestSuffix}")) Answer(request);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                log.WriteLine($"cannot answer a command of an OCF agent: {e.Message}");
            }

            _ = Libc.Poll(&entry, 1, -1);
        }
    }

    private void Answer(string requestPath)
    {
        var replyPath = Path.ChangeExtension(requestPath, ".reply");
        var pipe = FileCalls.Open(replyPath, FileCalls.WriteOnly | FileCalls.Nonblocking | FileCalls.CloseOnExec, 0);
        try
        {
            // Without a reader, the shim was killed, and its call is dropped.
            var reply = pipe < 0 ? ShimReply.Success() : Execute(requestPath);
            if (reply is null || reply == ShimReply.Pending) return;
            _waitingCalls.Remove(requestPath);
            File.Delete(requestPath);
            File.Delete(replyPath);
            if (pipe < 0) return;
            FileCalls.SetPipeCapacity(pipe, ReplyBytesMax);
            var text = string.Create(CultureInfo.InvariantCulture, $"{reply.ExitCode} {reply.Lines.Count}\n")
                + string.Concat(reply.Lines.Select(static line => $"{line.ReplaceLineEndings(" ")}\n"));
            if (!FileCalls.TryWrite(pipe, Encoding.UTF8.GetBytes(text)))
                log.WriteLine($"cannot answer a command of an OCF agent: {Libc.Describe(Libc.Errno)}");
        }
        finally
        {
            if (pipe >= 0) _ = Libc.Close(pipe);
        }
    }

    /// <summary>Executes a request. Returns null if the shim has not written all of it yet.</summary>
    private ShimReply? Execute(string requestPath)
    {
        if (new FileInfo(requestPath).Length > RequestBytesMax)
            return new ShimReply(ShimReply.UsageError, [$"the arguments are longer than {RequestBytesMax} bytes"]);
        if (File.ReadAllText(requestPath).Split('\0') is not [var count, var callerId, var command, .. var arguments, ""]
            || count != arguments.Length.ToString(CultureInfo.InvariantCulture))
            return null;
        var caller = _callers.GetValueOrDefault(callerId);
        try
        {
            if (!_waitingCalls.TryGetValue(requestPath, out var waiting)) _waitingCalls[requestPath] = waiting = new();
            return ShimCommands.Execute(new ShimCall(command, arguments, caller, node) { Waiting = waiting });
        }
        catch (ShimRefusalException refusal)
        {
            // The message may quote an argument.
            var text = ProgramOutput.Sanitize(
                $"{command}: {caller?.Agent.Output.Scanner.HideInMessage(refusal.Message) ?? refusal.Message}");
            if (refusal.IsReported && caller is { IsProbe: false })
                node.Warnings.Add(
                    caller.Resource, OcfWarnings.RefusedCommand,
                    $"a command of agent {caller.Agent.Name} was refused: {ConfidentialText.Mark(text)}");
            return new ShimReply(refusal.ExitCode, [text]);
        }
    }
}
