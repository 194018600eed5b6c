using System.Collections.Concurrent;
using System.Globalization;
using System.Text;
using Membership.Keeper.Processes;
using Membership.Linux;

namespace Membership.Keeper.Fencing;

/// <summary>Runs and tracks the fence agent processes of one fencing operation, including everything they fork.</summary>
internal sealed class FenceAgentProcesses
{
    private const string CgroupPrefix = "membership-power-";
    private const string FenceMarkerVariable = "MEMBERSHIP_POWER";

    /// <summary>The maximum size of an agent's input. A pipe accepts this much without blocking, even with no reader.</summary>
    private const int InputBytesMax = 4096;

    /// <summary>
    /// The wrapper that kills an agent 10% after its time limit, even if the keeper is frozen or dead. The other nodes wait 20% longer than
    /// the limit.
    /// </summary>
    private const string TimeoutProgram = "/usr/bin/timeout";
    private const double TimeoutFactor = 1.1;

    /// <summary>
    /// How long to wait for killed processes to exit. One that takes longer is blocked in the kernel and can no longer act.
    /// </summary>
    private static readonly TimeSpan KillWaitMax = TimeSpan.FromSeconds(1);

    /// <summary>A standard PATH and locale, because fence agents call system programs and parse their output.</summary>
    private static readonly KeyValuePair<string, string>[] AgentEnvironment =
        [new("PATH", "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"), new("LC_ALL", "C")];

    private readonly ChildProcesses _children;
    private readonly ControlGroup? _cgroup;
    private readonly IReadOnlyList<string> _environment;
    private readonly ProcessFamily _family;
    // The session leader of every run, including those that have exited.
    private readonly ConcurrentQueue<SessionLeader> _sessionLeaders = [];
    private readonly string _pipePathPrefix;
    private readonly TimeProvider _time;
    private int _runCount;
    private volatile bool _isAborted;

    /// <param name="directory">The keeper's runtime directory.</param>
    /// <param name="operationId">The ID of the fencing operation, unique within this keeper.</param>
    public FenceAgentProcesses(string directory, ulong operationId, ChildProcesses children, TimeProvider time)
    {
        _time = time;
        _pipePathPrefix = Path.Combine(directory, $"power-{operationId}");
        _children = children;
        _cgroup = ControlGroup.TryCreate(CgroupPrefix, operationId);
        var marker = $"MEMBERSHIP_HOLD=power-{operationId}@{GetKeeperId(directory)}";
        _environment = ProgramEnvironment.Build(
            new Dictionary<string, string>([.. AgentEnvironment, new(FenceMarkerVariable, GetKeeperId(directory))]), marker);
        _family = new ProcessFamily(marker, leader: null, _cgroup, time);
    }

    /// <summary>Whether the operation has been aborted, so that no further agent may start.</summary>
    public bool IsAborted => _isAborted;

    /// <summary>
    /// Kills fence agents left by a previous keeper of this directory. Nothing awaits their results, and their operations may have expired.
    /// </summary>
    public static async Task KillOrphansAsync(string directory, TimeProvider time)
    {
        await KillAsync(new ProcessFamily($"{FenceMarkerVariable}={GetKeeperId(directory)}", leader: null, group: null, time), time);
        ControlGroup.RemoveAbandoned(CgroupPrefix, []);
    }

    /// <summary>Runs an agent and returns its exit status and output. The status is null if the agent timed out and was killed.</summary>
    /// <param name="input">The agent's standard input, which other processes cannot see.</param>
    /// <param name="stop">Kills the agent before its time limit when cancelled.</param>
    /// <exception cref="ResourceException">The agent cannot be started, or the operation has been aborted.</exception>
    public async Task<(ExitStatus? How, string Text)> RunAgentAsync(string program, string input, TimeSpan timeout, CancellationToken stop)
    {
        if (_isAborted) throw new ResourceException("the fencing operation was aborted");
        var reading = CreateInputPipe(input);
        try
        {
            string[] command =
            [
                TimeoutProgram, "-s", "KILL", (timeout * TimeoutFactor).TotalSeconds.ToString("F3", CultureInfo.InvariantCulture), program,
            ];
            using var outputPipe = new CommandOutputPipe($"{_pipePathPrefix}-{Interlocked.Increment(ref _runCount)}");
            return await outputPipe.RunAsync(
                _children, new SpawnRequest(command, "/", _environment, Group: _cgroup, Input: reading), timeout, OnStarted, stop);
        }
        finally
        {
            _ = Libc.Close(reading);
        }
    }

    /// <summary>Kills all running agents and prevents new ones from starting. Thread-safe and non-blocking.</summary>
    public void Abort()
    {
        _isAborted = true;
        Interlocked.MemoryBarrier();   // Either this method sees the new process, or the starting thread sees the flag.
        foreach (var leader in _sessionLeaders) leader.Kill();
        if (_cgroup is not null) ProcessFamily.Signal(_cgroup.ListProcessKeys(), ProcessCalls.SignalKill);
    }

    /// <summary>Kills all agents and their descendants, waits for them to exit, and removes the cgroup.</summary>
    public async Task AbortAndWaitAsync()
    {
        Abort();
        await KillAsync(_family, _time);
        if (_cgroup is not null) await _cgroup.RemoveAsync(_time);
    }

    /// <summary>
    /// Returns an ID for this keeper that includes the host name. Containers that share a PID namespace can have the same directory and
    /// operation IDs, and must not kill each other's agents.
    /// </summary>
    private static string GetKeeperId(string directory) => $"{Environment.MachineName}@{directory}";

    private void OnStarted(ProcessKey process)
    {
        var leader = new SessionLeader(process);
        _sessionLeaders.Enqueue(leader);
        Interlocked.MemoryBarrier();
        if (_isAborted) leader.Kill();
    }

    private static async Task KillAsync(ProcessFamily family, TimeProvider time) =>
        await Task.WhenAny(family.TerminateAsync(sendSigterm: false, static () => true, static () => { }), Task.Delay(KillWaitMax, time));

    /// <summary>Returns the read end of a pipe that contains the input followed by end-of-file.</summary>
    private static unsafe int CreateInputPipe(string input)
    {
        var bytes = Encoding.UTF8.GetBytes(input);
        if (bytes.Length > InputBytesMax) throw new ResourceException($"the fence agent's parameters exceed {InputBytesMax} bytes");
        if (!FileCalls.TryMakePipe(out var reading, out var writing))
            throw new ResourceException($"cannot create a pipe for the fence agent's parameters: {Libc.Describe(Libc.Errno)}");
        fixed (byte* text = bytes) _ = Libc.Write(writing, text, (nuint)bytes.Length);
        _ = Libc.Close(writing);
        return reading;
    }

    /// <summary>The first process of an agent run, which leads its session.</summary>
    private sealed record SessionLeader(ProcessKey Process)
    {
        /// <summary>Kills the process and its process group. Does nothing if the PID has been reused.</summary>
        public void Kill()
        {
            if (ProcessEntry.Read(Process.Id)?.Key == Process) _ = ProcessCalls.Kill(-Process.Id, ProcessCalls.SignalKill);
        }
    }
}
