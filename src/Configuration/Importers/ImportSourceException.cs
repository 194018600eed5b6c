namespace Membership.Import;

/// <summary>A source cannot be read, or the sources cannot be imported together.</summary>
/// <param name="file">The file or directory that cannot be read, or null if the choice of sources is wrong.</param>
/// <param name="message">The reason, as a clause for an error message.</param>
/// <param name="cause">The error of the file system, if there was one.</param>
public sealed class ImportSourceException(string? file, string message, Exception? cause = null) : Exception(message, cause)
{
    /// <summary>The file or directory that cannot be read, or null if the choice of sources is wrong.</summary>
    public string? File { get; } = file;
}
