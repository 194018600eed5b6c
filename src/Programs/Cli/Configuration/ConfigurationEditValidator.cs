using Membership.Configuration;

namespace Membership.Cli.Configuration;

/// <summary>Validates an edited configuration before the file is written.</summary>
internal static class ConfigurationEditValidator
{
    /// <summary>
    /// Throws if the edited text has errors. If the original file was already invalid, reports the original's errors instead.
    /// </summary>
    public static async Task ValidateAsync(string file, AtomicallyEditedFile before, string after, CancellationToken cancellationToken)
    {
        if (await FindErrorsAsync(before.Encode(after), cancellationToken) is not { Count: > 0 } errors)
            return;
        if (await FindErrorsAsync(before.Encode(before.Text), cancellationToken) is { Count: > 0 } existingErrors)
            throw new CliException(
                ErrorCatalogue.CannotEditConfiguration, ("file", file),
                ("problem", $"it already has errors: {FormatErrors(existingErrors)}"));
        throw new CliException(ErrorCatalogue.ConfigurationEditRejected, ("file", file), ("problem", FormatErrors(errors)));
    }

    // Checks a copy in a temporary directory. Errors in referenced files, such as the key file, are ignored, because editing the node list
    // neither causes nor fixes them.
    private static async Task<List<ConfigurationError>> FindErrorsAsync(byte[] bytes, CancellationToken cancellationToken)
    {
        var folder = Directory.CreateTempSubdirectory("mbr-");
        try
        {
            var candidate = Path.Combine(folder.FullName, "membership.yaml");
            await File.WriteAllBytesAsync(candidate, bytes, cancellationToken);
            var checkedFile = await ConfigurationCheck.CheckFileAsync(candidate, null).WaitAsync(cancellationToken);
            return [.. checkedFile.Errors.Where(error => error.File == candidate)];
        }
        finally
        {
            folder.Delete(recursive: true);
        }
    }

    private static string FormatErrors(List<ConfigurationError> errors) =>
        string.Join(" ", errors.Select(static error => $"{error.Path} {error.Text}")).TrimEnd('.');
}
