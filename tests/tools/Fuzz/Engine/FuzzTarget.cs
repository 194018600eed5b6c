namespace Membership.Fuzz.Engine;

/// <summary>A seed input for the fuzzer, with a descriptive name.</summary>
internal readonly record struct SeedInput(string Name, byte[] Bytes);

/// <summary>A fuzz target: one parser under test. Each instance is used by a single thread.</summary>
internal abstract class FuzzTarget
{
    /// <summary>
    /// The target's name as component/parser, for example <c>totem/token</c>. It is also the directory of the target's corpus.
    /// </summary>
    public abstract string Name { get; }

    /// <summary>
    /// The names of all expected outcomes of an execution. A campaign that rarely reaches one of them is void (inconclusive).
    /// </summary>
    public abstract IReadOnlyList<string> ExpectedOutcomes { get; }

    /// <summary>Returns the seed inputs: output of the real encoders, and an input that leads to each expected outcome.</summary>
    public abstract IEnumerable<SeedInput> CreateSeedInputs();

    /// <summary>
    /// Whether the seed inputs are stored as corpus files, so that a format change is detected. False for seeds generated from the proto
    /// files, which change often.
    /// </summary>
    public virtual bool StoresSeedsInCorpus => true;

    /// <summary>The fuzzing dictionary: keywords and constants of the input format.</summary>
    public virtual IReadOnlyList<byte[]> DictionaryTokens => [];

    /// <summary>The maximum length of an input, in bytes.</summary>
    public virtual int MaxInputBytes => 1024;

    /// <summary>Whether the input is text. Text is also mutated by lines and tokens, and its corpus is stored as text.</summary>
    public virtual bool IsText => false;

    /// <summary>
    /// Returns how many bytes one execution may allocate on its thread for an input of this length. An override that allows more than 4 x
    /// input + 1 KiB must explain why.
    /// </summary>
    public virtual long GetAllocationLimit(int length) => (4L * length) + 1024;

    /// <summary>The expected minimum number of executions per second and core. 0 means that there is no expectation.</summary>
    public virtual int MinExecutionsPerSecond => 20_000;

    /// <summary>The relative weight that determines this target's share of a campaign.</summary>
    public virtual int CampaignWeight => 8;

    /// <summary>Whether an execution depends on earlier executions. <see cref="Reset"/> restores the initial state.</summary>
    public virtual bool IsStateful => false;

    /// <summary>Restores the initial state at the start of a block of executions.</summary>
    public virtual void Reset()
    {
    }

    /// <summary>
    /// Repairs checksums or lengths in a mutated input, so that it reaches the code behind those checks. Called for three out of four
    /// inputs.
    /// </summary>
    public virtual void RepairMutatedInput(Span<byte> input)
    {
    }

    /// <summary>Performs setup that the next execution needs but that must not be measured as part of it.</summary>
    public virtual void PrepareExecution()
    {
    }

    /// <summary>
    /// Parses one input and returns the index of its outcome in <see cref="ExpectedOutcomes"/>. Any exception counts as a crash.
    /// </summary>
    public abstract int Run(ReadOnlySpan<byte> input);
}

/// <summary>Thrown when a parser violates a property that its fuzz target checks.</summary>
internal sealed class PropertyViolationException(string message) : Exception(message);
