using System.Diagnostics;
using System.Globalization;
using Membership.Virtual;

namespace Membership.Fuzz.Engine;

/// <summary>A failure of a fuzz target, with the input that reproduces it.</summary>
/// <param name="Kind">The kind of failure: crash, allocation or hang.</param>
/// <param name="Text">A description of the failure.</param>
/// <param name="Input">The failing input. It is minimized if the target is stateless.</param>
/// <param name="Block">
/// The block of executions in which the failure occurred. A stateful target needs the whole block to reproduce it.
/// </param>
internal sealed record FuzzFailure(string Target, string Kind, string Text, byte[] Input, long Block);

/// <summary>The result of a fuzzing campaign against one target.</summary>
internal sealed class FuzzTargetResult(FuzzTarget target)
{
    /// <summary>
    /// The minimum number of times that each expected outcome must be reached. Below that, the campaign is void (inconclusive).
    /// </summary>
    public const int MinHitsPerOutcome = 100;

    public string Name { get; } = target.Name;

    public IReadOnlyList<string> ExpectedOutcomes { get; } = target.ExpectedOutcomes;

    public long[] HitsPerOutcome { get; } = new long[target.ExpectedOutcomes.Count];

    public long ExecutionCount { get; set; }

    /// <summary>The CPU time that the whole process used while this target ran.</summary>
    public TimeSpan CpuTime { get; set; }

    public TimeSpan Elapsed { get; set; }

    /// <summary>The largest allocation by a single execution, in bytes.</summary>
    public long PeakAllocatedBytes { get; set; }

    public List<FuzzFailure> Failures { get; } = [];

    public int MinExecutionsPerSecond { get; } = target.MinExecutionsPerSecond;

    /// <summary>The number of executions per second of CPU time.</summary>
    public double ExecutionsPerCpuSecond => ExecutionCount / Math.Max(CpuTime.TotalSeconds, 1e-6);

    /// <summary>The expected outcomes that were reached fewer than <see cref="MinHitsPerOutcome"/> times.</summary>
    public IEnumerable<string> RareOutcomes => ExpectedOutcomes.Where((_, reason) => HitsPerOutcome[reason] < MinHitsPerOutcome);

    public bool IsInconclusive => RareOutcomes.Any();

    public bool HasPassed => Failures.Count == 0 && !IsInconclusive;
}

/// <summary>
/// Fuzzes one target on several threads, in blocks of executions. A block is determined entirely by the seed and the block number.
/// </summary>
/// <param name="createTarget">Creates an instance of the target. Each thread gets its own.</param>
/// <param name="seed">The random seed from which all inputs are generated.</param>
/// <param name="jobs">The number of threads.</param>
/// <param name="storedInputs">Corpus inputs to use in addition to the target's own seed inputs.</param>
/// <param name="hangLimit">An execution that takes longer than this counts as a hang. Null selects <see cref="HangLimitDefault"/>.</param>
/// <param name="clock">Measures the duration of an execution. Null selects the system clock.</param>
internal sealed class FuzzCampaign(
    Func<FuzzTarget> createTarget,
    ulong seed,
    int jobs,
    IReadOnlyList<SeedInput> storedInputs,
    TimeSpan? hangLimit = null,
    TimeProvider? clock = null)
{
    /// <summary>The number of executions in a block. A stateful target is reset at the start of each block.</summary>
    public const int ExecutionsPerBlock = 2048;

    /// <summary>The maximum number of failures reported per target. Without a limit, a broken parser would fill the disk.</summary>
    public const int FailuresMax = 5;

    /// <summary>The default time after which an execution counts as a hang.</summary>
    public static readonly TimeSpan HangLimitDefault = TimeSpan.FromSeconds(20);

    private const int DeadlineCheckInterval = 64;

    private static readonly TimeSpan HangCheckInterval = TimeSpan.FromSeconds(1);

    private readonly TimeSpan _hangLimit = hangLimit ?? HangLimitDefault;
    private readonly TimeProvider _clock = clock ?? TimeProvider.System;

    private readonly Lock _gate = new();
    private long _nextBlock;
    private long _executionsClaimed;
    private bool _isStopRequested;

    /// <summary>Runs until the given number of executions is complete or the time limit is reached.</summary>
    public FuzzTargetResult Run(long executions, TimeSpan? time)
    {
        var result = new FuzzTargetResult(createTarget());
        var before = Process.GetCurrentProcess().TotalProcessorTime;
        var watch = Stopwatch.StartNew();
        var workers = Enumerable.Range(0, jobs).Select(_ => new Worker(this, createTarget(), storedInputs, result)).ToList();
        foreach (var worker in workers) worker.Start(executions, watch, time);
        foreach (var worker in workers)
        {
            while (!worker.Join(HangCheckInterval))
            {
                if (workers.Select(each => each.HungExecution).FirstOrDefault(hanging => hanging is not null) is { } hanging)
                    return ReportHang(result, hanging.Number, hanging.Input);
            }
        }

        foreach (var worker in workers) worker.AddTo(result);
        result.Elapsed = watch.Elapsed;
        result.CpuTime = Process.GetCurrentProcess().TotalProcessorTime - before;
        return result;
    }

    /// <summary>Replays one block of executions.</summary>
    public FuzzTargetResult RunBlock(long block)
    {
        (_nextBlock, _executionsClaimed) = (block, 0);
        return Run(ExecutionsPerBlock, null);
    }

    // The hung thread cannot be stopped. It is left running, because the process exits soon.
    private FuzzTargetResult ReportHang(FuzzTargetResult result, long number, byte[] input)
    {
        result.Failures.Add(new FuzzFailure(
            result.Name, "hang", string.Create(CultureInfo.InvariantCulture, $"did not finish within {_hangLimit.TotalSeconds} s"), input,
            number / ExecutionsPerBlock));
        return result;
    }

    private bool TryTakeBlock(long executions, out long block, out int count)
    {
        lock (_gate)
        {
            (block, count) = (_nextBlock, (int)Math.Min(ExecutionsPerBlock, executions - _executionsClaimed));
            if (_isStopRequested || count <= 0) return false;
            _nextBlock++;
            _executionsClaimed += count;
            return true;
        }
    }

    private void RecordFailure(FuzzTargetResult result, FuzzFailure failure)
    {
        lock (_gate)
        {
            if (result.Failures.Count < FailuresMax
                && !result.Failures.Exists(known => known.Kind == failure.Kind && known.Text == failure.Text))
                result.Failures.Add(failure);
            _isStopRequested |= result.Failures.Count >= FailuresMax;
        }
    }

    /// <summary>A fuzzing thread with its own instance of the target.</summary>
    private sealed class Worker
    {
        private readonly FuzzCampaign _campaign;
        private readonly FuzzTarget _target;
        private readonly FuzzTargetResult _result;
        private readonly InputRunner _runner;
        private readonly FuzzInputMutator _mutator;
        private readonly long[] _hitsPerOutcome;
        private Thread? _thread;
        private long _executionCount;
        private long _currentExecutionNumber;
        private long _startedAt;

        public Worker(FuzzCampaign campaign, FuzzTarget target, IReadOnlyList<SeedInput> storedInputs, FuzzTargetResult result)
        {
            (_campaign, _target, _result) = (campaign, target, result);
            _runner = new InputRunner(target);
            _hitsPerOutcome = new long[target.ExpectedOutcomes.Count];
            byte[][] corpus = [.. target.CreateSeedInputs().Concat(storedInputs).Select(each => each.Bytes)];
            _mutator = new FuzzInputMutator(corpus, target.DictionaryTokens, target.MaxInputBytes, target.IsText);
            foreach (var bytes in corpus) _runner.WarmUp(bytes);
        }

        /// <summary>
        /// The number and input of the current execution if it has exceeded the hang limit, otherwise null. May be read from any thread.
        /// </summary>
        public (long Number, byte[] Input)? HungExecution
        {
            get
            {
                if (Volatile.Read(ref _startedAt) is not (var at and not 0) || _campaign._clock.GetElapsedTime(at) <= _campaign._hangLimit)
                    return null;

                // A hung execution does not modify its input, so the mutator's buffer still holds it, including any repairs based on the
                // target's state.
                (long Number, byte[] Input) hanging = (Volatile.Read(ref _currentExecutionNumber), _mutator.Current.ToArray());
                // A changed start time means that the execution has just finished.
                return Volatile.Read(ref _startedAt) == at ? hanging : null;
            }
        }

        public void Start(long executions, Stopwatch watch, TimeSpan? time)
        {
            _thread = new Thread(() => Run(executions, watch, time)) { IsBackground = true, Name = _target.Name };
            _thread.Start();
        }

        public bool Join(TimeSpan time) => _thread!.Join(time); // not null: Start is always called first

        public void AddTo(FuzzTargetResult result)
        {
            for (var i = 0; i < _hitsPerOutcome.Length; i++) result.HitsPerOutcome[i] += _hitsPerOutcome[i];
            result.ExecutionCount += _executionCount;
            result.PeakAllocatedBytes = Math.Max(result.PeakAllocatedBytes, _runner.PeakAllocatedBytes);
            (_target as IDisposable)?.Dispose();
        }

        private void Run(long executions, Stopwatch watch, TimeSpan? time)
        {
            while (_campaign.TryTakeBlock(executions, out var block, out var count))
            {
                _target.Reset();
                for (var number = 0; number < count; number++)
                {
                    if (number % DeadlineCheckInterval == 0 && time is { } limit && watch.Elapsed > limit) return;
                    if (!RunOneExecution(block, number)) break; // skip the rest of the block, so that a stateful target is reset
                }
            }
        }

        private bool RunOneExecution(long block, int number)
        {
            var random = new FuzzRandom(_campaign.DeriveTargetSeed(_target.Name), (ulong)((block * ExecutionsPerBlock) + number));
            var input = _mutator.Next(ref random);
            if (!random.OneIn(4)) _target.RepairMutatedInput(input);
            Volatile.Write(ref _currentExecutionNumber, (block * ExecutionsPerBlock) + number);
            Volatile.Write(ref _startedAt, _campaign._clock.GetTimestamp());
            var violation = _runner.Run(input, out var reason);
            Volatile.Write(ref _startedAt, 0);
            _executionCount++;
            if (violation is null)
            {
                _hitsPerOutcome[reason]++;
                return true;
            }

            var shrunk = _target.IsStateful ? input.ToArray() : _runner.Shrink(input);
            _campaign.RecordFailure(_result, new FuzzFailure(_target.Name, violation.Value.Kind, violation.Value.Text, shrunk, block));
            return false;
        }
    }

    private ulong DeriveTargetSeed(string name) => seed ^ Xoshiro256.Hash(name);
}
