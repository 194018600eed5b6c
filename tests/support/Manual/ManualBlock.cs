namespace Membership.Manual;

/// <summary>A fenced code block of a page of the manual.</summary>
/// <param name="Section">The title of the second-level section that contains the block.</param>
/// <param name="Language">The text after the opening fence. May be empty.</param>
/// <param name="Line">The one-based number of the line at which <paramref name="Text"/> begins.</param>
/// <param name="Text">The content, without the first comment line if that names the hosts or the file.</param>
internal sealed record ManualBlock(string Section, string Language, int Line, string Text)
{
    /// <summary>The hosts on which the block is typed, in order.</summary>
    public IReadOnlyList<string> Hosts { get; init; } = [];

    /// <summary>The path of the file whose content the block shows, or null.</summary>
    public string? File { get; init; }

    /// <summary>Whether the commands are repeated until they succeed.</summary>
    public bool IsRepeated { get; init; }

    /// <summary>Whether the block describes its host in words, such as "any node". No test types such a block.</summary>
    public bool IsIllustration { get; init; }

    /// <summary>Whether the block says nothing about its host or file.</summary>
    public bool IsUnlabelled => this is { Hosts: [], File: null, IsIllustration: false };
}
