using System.Text.Json;
using System.Text.Json.Serialization;
using Membership.Keeper.Processes;
using Membership.KeeperContract;

namespace Membership.Keeper;

/// <summary>One start as a later keeper must know it.</summary>
/// <param name="Trace">Null until it was started, and for types that leave none.</param>
/// <param name="Group">Folder of the <see cref="ControlGroup"/> in which its programs are; null: none can be made here.</param>
/// <param name="Exclusive">It must never run twice; null: nobody said, and it counts as true.</param>
internal sealed record HoldRecord(string Name, ulong Hold, string Type, string Settings, long StopTimeoutMs, HeldState State, ProcessKey? Trace, string? Group = null, bool? Exclusive = null)
{
    /// <summary>See <see cref="Resources.StopAttempt.RanBeforeStart"/>.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool RanBeforeStart { get; init; }
}

/// <summary>The state file: what is held, for the case that this keeper ends before it.</summary>
/// <param name="Boot">Processes of an earlier boot are gone, and others have their numbers.</param>
/// <param name="Breaks">Of the lease page: whoever finds another number there knows that the lease was over meanwhile.</param>
internal sealed record HoldFile(string Boot, long Breaks, IReadOnlyList<HoldRecord> Holds)
{
    /// <summary>Names this boot of the machine.</summary>
    public static string ThisBoot { get; } = File.ReadAllText("/proc/sys/kernel/random/boot_id").Trim();

    /// <summary>What is held now. A keeper may end between the end of a lease and that of what it covered: the next one must not take that for something that runs by the lease of now.</summary>
    /// <param name="held">With the number of breaks that had been answered when it was started.</param>
    /// <param name="answered">The number of now.</param>
    public static HoldFile Of(IReadOnlyList<(HoldRecord Record, long Breaks)> held, long answered) =>
        new(ThisBoot, held.Where(static each => each.Record.State is HeldState.Starting or HeldState.Running).Select(static each => each.Breaks).Append(answered).Min(), [.. held.Select(static each => each.Record)]);

    /// <summary>What an earlier keeper of this boot left; empty when there was none.</summary>
    /// <exception cref="StartException">74: the file cannot be read or understood.</exception>
    public static HoldFile Read(string path)
    {
        try
        {
            if (File.Exists(path) && JsonSerializer.Deserialize(File.ReadAllBytes(path), HoldJsonContext.Default.HoldFile) is { } file && file.Boot == ThisBoot) return file;
            return new HoldFile(ThisBoot, 0, []);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or JsonException)
        {
            throw new StartException(ExitCode.InputOutput, $"membership-keeper: what an earlier keeper held cannot be read from {path}: {e.Message}. "
                + "End what still runs of it (its processes have MEMBERSHIP_HOLD in their environment), then remove the file.");
        }
    }

    /// <summary>Replaces the file as a whole. Not synced: after a crash of the machine nothing of it is true.</summary>
    public void Write(string path)
    {
        var temporary = path + ".new";
        File.WriteAllBytes(temporary, JsonSerializer.SerializeToUtf8Bytes(this, HoldJsonContext.Default.HoldFile));
        File.Move(temporary, path, overwrite: true);
    }
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower, RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(HoldFile))]
internal sealed partial class HoldJsonContext : JsonSerializerContext;
