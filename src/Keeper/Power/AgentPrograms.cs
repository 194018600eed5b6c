using System.Collections.Concurrent;
using System.Globalization;
using System.Text;
using Membership.Keeper.Processes;

namespace Membership.Keeper.Power;

/// <summary>Runs and tracks the fence agent processes of one fencing operation, including everything they fork.</summary>
internal sealed class AgentPrograms
{
    private const string GroupKind = "membership-power-";
    private const string OfAnyOrder = "MEMBERSHIP_POWER";

    /// <summary>The maximum size of an agent's input. A pipe accepts this much without blocking, even with no reader.</summary>
    private const int InputBytesMax = 4096;

    /// <summary>The wrapper that kills an agent 10% after its time limit, even if the keeper is frozen or dead. The other nodes wait 20% longer than the limit.</summary>
    private const string Ender = "/usr/bin/timeout";
    private const double EnderFactor = 1.1;

    /// <summary>How long to wait for killed processes to exit. One that takes longer is blocked in the kernel and can no longer act.</summary>
    private static readonly TimeSpan KilledMax = TimeSpan.FromSeconds(1);

    /// <summary>A standard PATH and locale, because fence agents call system programs and parse their output.</summary>
    private static readonly KeyValuePair<string, string>[] Variables = [new("PATH", "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"), new("LC_ALL", "C")];

    private readonly Children _children;
    private readonly ControlGroup? _group;
    private readonly IReadOnlyList<string> _environment;
    private readonly ProcessFamily _family;
    private readonly ConcurrentQueue<Leader> _leaders = [];   // The session leader of every run, including those that have exited.
    private readonly string _pipe;
    private int _runs;
    private volatile bool _isOver;

    /// <param name="directory">The keeper's runtime directory.</param>
    /// <param name="run">The ID of the fencing operation, unique within this keeper.</param>
    public AgentPrograms(string directory, ulong run, Children children)
    {
        _pipe = Path.Combine(directory, $"power-{run}");
        _children = children;
        _group = ControlGroup.TryMake(GroupKind, run);
        var mark = $"MEMBERSHIP_HOLD=power-{run}@{Place(directory)}";
        _environment = ProgramEnvironment.Of(new Dictionary<string, string>([.. Variables, new(OfAnyOrder, Place(directory))]), mark);
        _family = new ProcessFamily(mark, leader: null, _group);
    }

    /// <summary>Whether the operation has been aborted, so that no further agent may start.</summary>
    public bool IsOver => _isOver;

    /// <summary>Kills fence agents left by a previous keeper of this directory. Nothing awaits their results, and their operations may have expired.</summary>
    public static async Task EndEarlierAsync(string directory)
    {
        await KillAsync(new ProcessFamily($"{OfAnyOrder}={Place(directory)}", leader: null, group: null));
        ControlGroup.RemoveAbandoned(GroupKind, []);
    }

    /// <summary>Runs an agent and returns its exit status and output. The status is null if the agent timed out and was killed.</summary>
    /// <param name="input">The agent's standard input, which other processes cannot see.</param>
    /// <param name="stop">Kills the agent before its time limit when cancelled.</param>
    /// <exception cref="ResourceException">The agent cannot be started, or the operation has been aborted.</exception>
    public async Task<(ExitStatus? How, string Text)> RunAsync(string program, string input, TimeSpan limit, CancellationToken stop)
    {
        if (_isOver) throw new ResourceException("the fencing operation was aborted");
        var reading = Offer(input);
        try
        {
            string[] command = [Ender, "-s", "KILL", (limit * EnderFactor).TotalSeconds.ToString("F3", CultureInfo.InvariantCulture), program];
            using var answers = new AnswerPipe($"{_pipe}-{Interlocked.Increment(ref _runs)}");
            return await answers.AskAsync(_children, new ProgramStart(command, "/", _environment, Group: _group, Input: reading), limit, Began, stop);
        }
        finally
        {
            _ = Posix.Close(reading);
        }
    }

    /// <summary>Kills all running agents and prevents new ones from starting. Thread-safe and non-blocking.</summary>
    public void End()
    {
        _isOver = true;
        Interlocked.MemoryBarrier();   // Either this method sees the new process, or the starting thread sees the flag.
        foreach (var leader in _leaders) leader.Kill();
        if (_group is not null) ProcessFamily.Signal(_group.Keys(), Posix.SignalKill);
    }

    /// <summary>Kills all agents and their descendants, waits for them to exit, and removes the cgroup.</summary>
    public async Task EndAllAsync()
    {
        End();
        await KillAsync(_family);
        if (_group is not null) await _group.RemoveAsync();
    }

    /// <summary>Returns an ID for this keeper that includes the host name. Containers that share a PID namespace can have the same directory and operation IDs, and must not kill each other's agents.</summary>
    private static string Place(string directory) => $"{Environment.MachineName}@{directory}";

    private void Began(ProcessKey process)
    {
        var leader = new Leader(process);
        _leaders.Enqueue(leader);
        Interlocked.MemoryBarrier();
        if (_isOver) leader.Kill();
    }

    private static async Task KillAsync(ProcessFamily family) => await Task.WhenAny(family.EndAsync(asks: false, static () => true, static () => { }), Task.Delay(KilledMax));

    /// <summary>Returns the read end of a pipe that contains the input followed by end-of-file.</summary>
    private static unsafe int Offer(string input)
    {
        var bytes = Encoding.UTF8.GetBytes(input);
        if (bytes.Length > InputBytesMax) throw new ResourceException($"the fence agent's parameters exceed {InputBytesMax} bytes");
        if (!Posix.TryMakePipe(out var reading, out var writing)) throw new ResourceException($"cannot create a pipe for the fence agent's parameters: {Posix.Describe(Posix.Errno)}");
        fixed (byte* text = bytes) _ = Posix.Write(writing, text, (nuint)bytes.Length);
        _ = Posix.Close(writing);
        return reading;
    }

    /// <summary>The first process of an agent run, which leads its session.</summary>
    private sealed record Leader(ProcessKey Process)
    {
        /// <summary>Kills the process and its process group. Does nothing if the PID has been reused.</summary>
        public void Kill()
        {
            if (ProcessEntry.Of(Process.Id)?.Key == Process) _ = Posix.Kill(-Process.Id, Posix.SignalKill);
        }
    }
}
