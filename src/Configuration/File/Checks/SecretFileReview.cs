namespace Membership.Configuration;

/// <summary>Checks on this host a file with a secret of a resource or of a receiver of alerts.</summary>
internal static class SecretFileReview
{
    /// <param name="file">The absolute path of the file.</param>
    /// <param name="at">Where the configuration names it.</param>
    /// <param name="path">The key path of that place.</param>
    public static void Check(ConfigurationErrorList errors, string file, YamlNode at, string path)
    {
        try
        {
            if (SecretFilePermissions.CheckPermissions(file, "is a file that") is { } reason) errors.Add(at, path, reason);
        }
        catch (Exception missing) when (missing is FileNotFoundException or DirectoryNotFoundException)
        {
            var (kind, consequence) = path.StartsWith("alerts", StringComparison.Ordinal)
                ? (WarningKind.AlertFailing, "this alert fails")
                : (WarningKind.MissingOnHost, "the resource cannot start here");
            errors.AddWarning(
                kind, at, path,
                $"does not exist on this host, so {consequence}. "
                + $"Copy the file from another node, or create it: (umask 077; cat > {Printable.Escape(file, 200)})",
                missingSecret: file);
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
        {
            errors.AddWarning(WarningKind.NotChecked, at, path, $"cannot be checked: {failed.Message} Run the check as root.");
        }
    }
}
