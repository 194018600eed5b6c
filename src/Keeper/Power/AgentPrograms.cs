using System.Collections.Concurrent;
using System.Globalization;
using System.Text;
using Membership.Keeper.Processes;

namespace Membership.Keeper.Power;

/// <summary>The programs that one order runs, and all that they fork.</summary>
internal sealed class AgentPrograms
{
    private const string GroupKind = "membership-power-";
    private const string OfAnyOrder = "MEMBERSHIP_POWER";

    /// <summary>A pipe takes so much at once, whoever reads it.</summary>
    private const int InputBytesMax = 4096;

    /// <summary>Ends an agent a little later than this keeper does, also where the keeper is frozen or dead: the other nodes wait a fifth longer than it may take.</summary>
    private const string Ender = "/usr/bin/timeout";
    private const double EnderFactor = 1.1;

    /// <summary>Whoever does not end though he was killed waits for the kernel, and does nothing any more.</summary>
    private static readonly TimeSpan KilledMax = TimeSpan.FromSeconds(1);

    /// <summary>Agents call programs of the system, and read what these say.</summary>
    private static readonly KeyValuePair<string, string>[] Variables = [new("PATH", "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"), new("LC_ALL", "C")];

    private readonly Children _children;
    private readonly ControlGroup? _group;
    private readonly IReadOnlyList<string> _environment;
    private readonly ProcessFamily _family;
    private readonly ConcurrentQueue<Leader> _leaders = [];   // of all, also of those that have ended
    private readonly string _pipe;
    private int _runs;
    private volatile bool _isOver;

    /// <param name="directory">The keeper's.</param>
    /// <param name="run">Names this order, among all of this keeper.</param>
    public AgentPrograms(string directory, ulong run, Children children)
    {
        _pipe = Path.Combine(directory, $"power-{run}");
        _children = children;
        _group = ControlGroup.TryMake(GroupKind, run);
        var mark = $"MEMBERSHIP_HOLD=power-{run}@{Place(directory)}";
        _environment = ProgramEnvironment.Of(new Dictionary<string, string>([.. Variables, new(OfAnyOrder, Place(directory))]), mark);
        _family = new ProcessFamily(mark, leader: null, _group);
    }

    /// <summary>Nothing may be run any more.</summary>
    public bool IsOver => _isOver;

    /// <summary>Kills what an earlier keeper of this directory has left: nobody waits for it, and the order that it had may be over.</summary>
    public static async Task EndEarlierAsync(string directory)
    {
        await KillAsync(new ProcessFamily($"{OfAnyOrder}={Place(directory)}", leader: null, group: null));
        ControlGroup.RemoveAbandoned(GroupKind, []);
    }

    /// <summary>Runs a program for what it says. Without a status: it took too long and was killed.</summary>
    /// <param name="input">What it reads. No other process sees that.</param>
    /// <param name="stop">Kills the program before its time limit.</param>
    /// <exception cref="ResourceException">It cannot be run, or nothing may be run any more.</exception>
    public async Task<(ExitStatus? How, string Text)> RunAsync(string program, string input, TimeSpan limit, CancellationToken stop)
    {
        if (_isOver) throw new ResourceException("it was ended");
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

    /// <summary>Kills what runs, and lets nothing begin any more. Any thread; waits for nobody.</summary>
    public void End()
    {
        _isOver = true;
        Interlocked.MemoryBarrier();   // either this sees a process, or its start sees that it is over
        foreach (var leader in _leaders) leader.Kill();
        if (_group is not null) ProcessFamily.Signal(_group.Keys(), Posix.SignalKill);
    }

    /// <summary>Returns when nothing of all that is left.</summary>
    public async Task EndAllAsync()
    {
        End();
        await KillAsync(_family);
        if (_group is not null) await _group.RemoveAsync();
    }

    /// <summary>Containers that see each other's processes have keepers in folders of the same name, whose orders have the same numbers: none may end the agents of another.</summary>
    private static string Place(string directory) => $"{Environment.MachineName}@{directory}";

    private void Began(ProcessKey process)
    {
        var leader = new Leader(process);
        _leaders.Enqueue(leader);
        Interlocked.MemoryBarrier();
        if (_isOver) leader.Kill();
    }

    private static async Task KillAsync(ProcessFamily family) => await Task.WhenAny(family.EndAsync(asks: false, static () => true, static () => { }), Task.Delay(KilledMax));

    /// <summary>The end of a pipe that has the text in it, and nothing after it.</summary>
    private static unsafe int Offer(string input)
    {
        var bytes = Encoding.UTF8.GetBytes(input);
        if (bytes.Length > InputBytesMax) throw new ResourceException($"its parameters take more than {InputBytesMax} bytes");
        if (!Posix.TryMakePipe(out var reading, out var writing)) throw new ResourceException($"there is no pipe for its parameters: {Posix.Describe(Posix.Errno)}");
        fixed (byte* text = bytes) _ = Posix.Write(writing, text, (nuint)bytes.Length);
        _ = Posix.Close(writing);
        return reading;
    }

    /// <summary>The first process of a program.</summary>
    private sealed record Leader(ProcessKey Process)
    {
        /// <summary>With all that is in its session; nobody, if another process has its number by now.</summary>
        public void Kill()
        {
            if (ProcessEntry.Of(Process.Id)?.Key == Process) _ = Posix.Kill(-Process.Id, Posix.SignalKill);
        }
    }
}
