using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Writes the scripts that tests execute.</summary>
internal static class ExecutableFile
{
    /// <summary>Writes a file with mode 0700.</summary>
    /// <remarks>
    /// A shell writes it. If this process did, a child that another test is starting would inherit the open file until its exec, and
    /// executing the file would meanwhile fail with ETXTBSY.
    /// </remarks>
    public static void Write(string path, string text) =>
        ExternalCommand.Run("sh", "-c", "printf %s \"$1\" >\"$0\" && chmod 700 \"$0\"", path, text);
}
