using static Membership.Configuration.YamlLookup;

namespace Membership.Configuration;

/// <summary>Checks the password files of VRRP and CARP routers on this host, for <c>config check</c>.</summary>
internal static class VirtualRouterReview
{
    private const int BsdPasswordBytes = 19;

    /// <summary>Returns the result with the findings added.</summary>
    public static ConfigurationResult Review(ConfigurationResult result, string file)
    {
        if (result.Configuration is not { } configuration || configuration.Resources.All(static spec => spec.Router is null)) return result;
        var errors = new ConfigurationErrorList(file);
        var items = (Find(YamlReader.Read(configuration.FileContent, errors), "resources") as YamlList)?.Items ?? [];
        foreach (var (index, item) in items.Index())
        {
            var key = Find(item, "carp") is null ? "vrrp" : "carp";
            if (Find(Find(item, key), "secret_file") is not YamlScalar secret) continue;
            var (secretFile, path) = (configuration.ResolvePath(secret.Text), $"resources[{index}].{key}.secret_file");
            SecretFileReview.Check(errors, secretFile, secret, path);
            if (key == "carp" && IsLongerThanBsdKeeps(secretFile))
                errors.AddWarning(
                    WarningKind.RouterMismatch, secret, path,
                    $"holds a password of more than {BsdPasswordBytes} bytes. BSD's ifconfig cuts it there, and its router would then be "
                    + "master beside the cluster. Shorten the password on all routers.");
        }

        return new ConfigurationResult(
            errors.HasNoErrors ? configuration : null, [.. result.Errors, .. errors.Errors], [.. result.Warnings, .. errors.Warnings]);
    }

    private static bool IsLongerThanBsdKeeps(string file)
    {
        try
        {
            // A pipe or a device has no length, and is not read.
            return new FileInfo(file).Length > BsdPasswordBytes
                && File.ReadAllBytes(file).AsSpan().TrimEnd("\r\n"u8).Length > BsdPasswordBytes;
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
        {
            return false;   // SecretFileReview has reported it.
        }
    }
}
