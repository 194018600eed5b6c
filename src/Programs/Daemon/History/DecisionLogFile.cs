using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.History;

/// <summary>
/// A replayable log of a node's decisions and their inputs. The file has one JSON object per line, and the first line is a header.
/// </summary>
/// <param name="Header">The header, which identifies the node and its version.</param>
/// <param name="Steps">All retained steps, with wall-clock times instead of the node's monotonic times.</param>
internal sealed record DecisionLogFile(DecisionFileHeader Header, IReadOnlyList<DecisionStep> Steps)
{
    /// <summary>The file format version. Increment it when older versions could not read the file.</summary>
    private const int FormatVersion = 1;

    private static readonly byte[] EndOfLine = "\n"u8.ToArray();

    /// <summary>Creates a decision log and converts its step times to wall-clock time.</summary>
    /// <param name="self">The node that made the decisions.</param>
    /// <param name="steps">The steps, timed by the ring thread's monotonic clock.</param>
    /// <param name="isTruncated">True if the current view had more steps than the log retains.</param>
    /// <param name="now">The current time on the ring thread's clock.</param>
    /// <param name="time">The wall-clock time that corresponds to <paramref name="now"/>.</param>
    public static DecisionLogFile Create(
        NodeId self, IReadOnlyList<DecisionStep> steps, bool isTruncated, Instant now, DateTimeOffset time) => new(
        new DecisionFileHeader(FormatVersion, self.Value, DaemonVersion.Text, time) { IsCut = isTruncated },
        [.. steps.Select(step => step with { At = ToInstant(time - (now - step.At)) })]);

    /// <summary>Serializes the log as UTF-8 JSON lines.</summary>
    public byte[] ToBytes()
    {
        using var stream = new MemoryStream();
        stream.Write(JsonSerializer.SerializeToUtf8Bytes(Header, DecisionJson.Default.DecisionFileHeader));
        stream.Write(EndOfLine);
        foreach (var step in Steps)
        {
            stream.Write(
                JsonSerializer.SerializeToUtf8Bytes(
                    new DecisionLine(ToWallClock(step.At), step.Input, step.Bytes.ToArray(), step.Decided),
                    DecisionJson.Default.DecisionLine));
            stream.Write(EndOfLine);
        }

        return stream.ToArray();
    }

    /// <summary>Parses a log that <see cref="ToBytes"/> produced.</summary>
    /// <exception cref="InvalidDataException">The bytes are not a decision log, or have a newer format.</exception>
    public static DecisionLogFile Read(byte[] bytes)
    {
        try
        {
            var lines = Encoding.UTF8.GetString(bytes).Split('\n', StringSplitOptions.RemoveEmptyEntries);
            var head = lines.Length > 0 ? JsonSerializer.Deserialize(lines[0], DecisionJson.Default.DecisionFileHeader) : null;
            if (head is null) throw new InvalidDataException("the file is empty");
            if (head.Decisions != FormatVersion)
                throw new InvalidDataException($"the file has format {head.Decisions}, but this version reads only format {FormatVersion}");
            return new DecisionLogFile(head, [.. lines.Skip(1).Select(static (line, index) => ReadStep(line, index + 2))]);
        }
        catch (JsonException exception)
        {
            throw new InvalidDataException($"the file is not a decision log ({exception.Message})", exception);
        }
    }

    /// <summary>Converts the time of a step in this file to wall-clock time.</summary>
    public static DateTimeOffset ToWallClock(Instant at) => DateTimeOffset.UnixEpoch.AddTicks(at.Nanoseconds / 100);

    private static DecisionStep ReadStep(string text, int number)
    {
        var line = JsonSerializer.Deserialize(text, DecisionJson.Default.DecisionLine);
        if (line is null || line.Decided.Any(static decided => decided.Key is null || decided.Value is null)
            || (line.Input == DecisionInput.Votes && line.Decided.Count == 0))
            throw new InvalidDataException($"line {number} is not a complete step");
        return new DecisionStep(ToInstant(line.At), line.Input, line.Bytes, line.Decided);
    }

    private static Instant ToInstant(DateTimeOffset time) => new((time - DateTimeOffset.UnixEpoch).Ticks * 100);
}

/// <summary>The header line of a decision log.</summary>
/// <param name="Decisions">The file format version.</param>
/// <param name="Node">The id of the node that made the decisions.</param>
/// <param name="Version">The version of that node's daemon.</param>
/// <param name="Written">The time at which the file was written.</param>
internal sealed record DecisionFileHeader(int Decisions, ushort Node, string Version, DateTimeOffset Written)
{
    /// <summary>True if the current view had more steps than the log retains. The file then contains no steps from that view.</summary>
    public bool IsCut { get; init; }
}

/// <summary>One step of a decision log. Every line after the header has this form.</summary>
internal sealed record DecisionLine(
    DateTimeOffset At, DecisionInput Input, byte[] Bytes, IReadOnlyList<KeyValuePair<string, string>> Decided);

/// <summary>The JSON serialization settings for decision logs.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower, UseStringEnumConverter = true, RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(DecisionFileHeader))]
[JsonSerializable(typeof(DecisionLine))]
internal sealed partial class DecisionJson : JsonSerializerContext;
