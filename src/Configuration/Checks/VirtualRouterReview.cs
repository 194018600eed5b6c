using static Membership.Configuration.YamlLookup;

namespace Membership.Configuration;

/// <summary>Checks the password files of VRRP and CARP routers on this host, for <c>config check</c>.</summary>
internal static class VirtualRouterReview
{
    /// <summary>Returns the result with the findings added.</summary>
    public static ConfigurationResult Review(ConfigurationResult result, string file)
    {
        if (result.Configuration is not { } configuration || configuration.Resources.All(static spec => spec.Router is null)) return result;
        var errors = new ConfigurationErrorList(file);
        var items = (Find(YamlReader.Read(configuration.FileContent, errors), "resources") as YamlList)?.Items ?? [];
        foreach (var (index, item) in items.Index())
        {
            var key = Find(item, "carp") is null ? "vrrp" : "carp";
            if (Find(Find(item, key), "secret_file") is YamlScalar secret)
                SecretFileReview.Check(errors, configuration.ResolvePath(secret.Text), secret, $"resources[{index}].{key}.secret_file");
        }

        return new ConfigurationResult(
            errors.HasNoErrors ? configuration : null, [.. result.Errors, .. errors.Errors], [.. result.Warnings, .. errors.Warnings]);
    }
}
