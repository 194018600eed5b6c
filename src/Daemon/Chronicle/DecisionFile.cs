using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.Chronicle;

/// <summary>What a node decided and from what, as a file: one JSON object a line, the first one about the file itself.</summary>
/// <param name="Head">Whose it is.</param>
/// <param name="Steps">All that is kept, with the time of day in place of the node's own.</param>
internal sealed record DecisionFile(DecisionFileHead Head, IReadOnlyList<DecisionStep> Steps)
{
    /// <summary>Raised when earlier versions could not read it.</summary>
    private const int Format = 1;

    private static readonly byte[] EndOfLine = "\n"u8.ToArray();

    /// <summary>Makes one.</summary>
    /// <param name="self">Whose it is.</param>
    /// <param name="steps">By the clock of the ring thread.</param>
    /// <param name="isCut">The present view had more than is kept.</param>
    /// <param name="now">By that clock.</param>
    /// <param name="time">The same instant.</param>
    public static DecisionFile Of(NodeId self, IReadOnlyList<DecisionStep> steps, bool isCut, Instant now, DateTimeOffset time) => new(
        new DecisionFileHead(Format, self.Value, DaemonVersion.Text, time) { IsCut = isCut },
        [.. steps.Select(step => step with { At = InstantOf(time - (now - step.At)) })]);

    /// <summary>Writes it.</summary>
    public byte[] ToBytes()
    {
        using var stream = new MemoryStream();
        stream.Write(JsonSerializer.SerializeToUtf8Bytes(Head, DecisionJson.Default.DecisionFileHead));
        stream.Write(EndOfLine);
        foreach (var step in Steps)
        {
            stream.Write(JsonSerializer.SerializeToUtf8Bytes(new DecisionLine(TimeOf(step.At), step.Input, step.Bytes.ToArray(), step.Decided), DecisionJson.Default.DecisionLine));
            stream.Write(EndOfLine);
        }

        return stream.ToArray();
    }

    /// <summary>Reads what <see cref="ToBytes"/> wrote.</summary>
    /// <exception cref="InvalidDataException">It is something else, or of a later version.</exception>
    public static DecisionFile Read(byte[] bytes)
    {
        try
        {
            var lines = Encoding.UTF8.GetString(bytes).Split('\n', StringSplitOptions.RemoveEmptyEntries);
            var head = lines.Length > 0 ? JsonSerializer.Deserialize(lines[0], DecisionJson.Default.DecisionFileHead) : null;
            if (head is null) throw new InvalidDataException("there is nothing in it");
            if (head.Decisions != Format) throw new InvalidDataException($"it has format {head.Decisions}, and this version reads {Format}");
            return new DecisionFile(head, [.. lines.Skip(1).Select(static (line, index) => ReadStep(line, index + 2))]);
        }
        catch (JsonException wrong)
        {
            throw new InvalidDataException($"it is no file of decisions ({wrong.Message})", wrong);
        }
    }

    /// <summary>The time of day of a step.</summary>
    public static DateTimeOffset TimeOf(Instant at) => DateTimeOffset.UnixEpoch.AddTicks(at.Nanoseconds / 100);

    private static DecisionStep ReadStep(string text, int number)
    {
        var line = JsonSerializer.Deserialize(text, DecisionJson.Default.DecisionLine);
        if (line is null || line.Decided.Any(static decided => decided.Key is null || decided.Value is null)
            || (line.Input == DecisionInput.Votes && line.Decided.Count == 0))
            throw new InvalidDataException($"line {number} is not a complete step");
        return new DecisionStep(InstantOf(line.At), line.Input, line.Bytes, line.Decided);
    }

    private static Instant InstantOf(DateTimeOffset time) => new((time - DateTimeOffset.UnixEpoch).Ticks * 100);
}

/// <summary>The first line.</summary>
/// <param name="Decisions">The format.</param>
/// <param name="Node">Number of the node that decided.</param>
/// <param name="Version">Of its daemon.</param>
/// <param name="Written">When.</param>
internal sealed record DecisionFileHead(int Decisions, ushort Node, string Version, DateTimeOffset Written)
{
    /// <summary>The view in force had more changes than are kept: nothing of it is in the file.</summary>
    public bool IsCut { get; init; }
}

/// <summary>Each further line.</summary>
internal sealed record DecisionLine(DateTimeOffset At, DecisionInput Input, byte[] Bytes, IReadOnlyList<KeyValuePair<string, string>> Decided);

/// <summary>How the lines are written.</summary>
[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower, UseStringEnumConverter = true, RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(DecisionFileHead))]
[JsonSerializable(typeof(DecisionLine))]
internal sealed partial class DecisionJson : JsonSerializerContext;
