using Google.Protobuf;

namespace Membership.Cli.Configuration;

/// <summary>A configuration file that a command proposes as the next version.</summary>
/// <param name="File">The content, byte for byte.</param>
/// <param name="BaseVersion">The version from which the edit began.</param>
internal sealed record ConfigurationChange(ByteString File, ulong BaseVersion)
{
    /// <summary>Creates the change from an edited text.</summary>
    public ConfigurationChange(string text, EditBase start)
        : this(ByteString.CopyFromUtf8(text), start.Version)
    {
    }

    /// <summary>The resource whose start the command waits for.</summary>
    public string? AddedResource { get; init; }

    /// <summary>The resource whose stop the command waits for.</summary>
    public string? RemovedResource { get; init; }

    /// <summary>Replaces the usual question.</summary>
    public string? Question { get; init; }

    /// <summary>Runs between the confirmation and the commit.</summary>
    public Func<CancellationToken, Task>? Prepare { get; init; }

    /// <summary>The steps that remain for the operator.</summary>
    public IReadOnlyList<string> NextSteps { get; init; } = [];
}
