using System.Text.Json;
using System.Text.Json.Serialization;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper;

/// <summary>One run in the state file: the record of the core, and what a restarted keeper needs to find the processes.</summary>
/// <param name="Trace">The resource's main process. Null before the start, and for resource types that track no process.</param>
/// <param name="Group">
/// The directory of the <see cref="ControlGroup"/> that contains its processes, or null if cgroups are unavailable.
/// </param>
internal sealed record StoredRun(
    string Name,
    ulong StartNumber,
    string Type,
    string Settings,
    long StopTimeoutMs,
    RunState State,
    ProcessKey? Trace,
    string? Group = null,
    bool? Exclusive = null) : RunRecord(Name, StartNumber, Type, Settings, StopTimeoutMs, State, Exclusive)
{
    /// <summary>
    /// Whether the service already reported running before the keeper started it. See <see cref="Services.StopAttempt.RanBeforeStart"/>.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool RanBeforeStart { get; init; }

    /// <summary>The directories of the cgroups that a suspension freezes; null if the resource cannot be frozen.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public IReadOnlyList<string>? CgroupsToFreeze { get; init; }

    public static StoredRun Create(RunRecord run, string? group) =>
        new(run.Name, run.StartNumber, run.Type, run.Settings, run.StopTimeoutMs, run.State, Trace: null, group, run.Exclusive)
        {
            IsOnHold = run.IsOnHold,
            ExpiryPolicy = run.ExpiryPolicy,
            ExternalStopLimitMs = run.ExternalStopLimitMs,
            AwaitsClaims = run.AwaitsClaims,
            AwaitsIdleDisk = run.AwaitsIdleDisk,
            StartedAs = run.StartedAs,
        };

    /// <summary>Returns the record with the name and ID of its start.</summary>
    public StoredRun AsStarted() => StartedAs is var (name, number) ? this with { Name = name, StartNumber = number } : this;
}

/// <summary>The contents of the keeper's state file, which lists the held resources so that they can outlive this keeper process.</summary>
/// <param name="Boot">
/// The kernel's boot ID. Records from an earlier boot are invalid: their processes are gone and the PIDs were reused.
/// </param>
/// <param name="Breaks">
/// The lease expiry count that the runs belong to. If the lease page shows another count, the lease has expired since.
/// </param>
internal sealed record RunFile(string Boot, long Breaks, [property: JsonPropertyName("holds")] IReadOnlyList<StoredRun> Runs)
{
    /// <summary>The kernel's ID of the current boot.</summary>
    public static string CurrentBootId { get; } = File.ReadAllText("/proc/sys/kernel/random/boot_id").Trim();

    /// <summary>Reads the state that a previous keeper wrote during this boot. Returns an empty state if there is none.</summary>
    /// <exception cref="KeeperStartException">The file cannot be read or parsed (exit code 74).</exception>
    public static RunFile Read(string path)
    {
        try
        {
            if (File.Exists(path) && JsonSerializer.Deserialize(File.ReadAllBytes(path), RunFileJsonContext.Default.RunFile) is { } file
                && file.Boot == CurrentBootId)
                return file;
            return new RunFile(CurrentBootId, 0, []);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or JsonException)
        {
            throw new KeeperStartException(
                ExitCode.IoError, $"membership-keeper: cannot read the previous keeper's state file {path}: {e.Message}. "
                    + "Stop any resources that are still running (their processes have MEMBERSHIP_HOLD in their environment), "
                    + "then remove the file.");
        }
    }

    /// <summary>Replaces the file atomically. There is no fsync, because the contents are obsolete after a host crash.</summary>
    public void Write(string path) =>
        new AtomicFile(path, Durability.ProcessCrash).Write(JsonSerializer.SerializeToUtf8Bytes(this, RunFileJsonContext.Default.RunFile));
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower, RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(RunFile))]
internal sealed partial class RunFileJsonContext : JsonSerializerContext;
