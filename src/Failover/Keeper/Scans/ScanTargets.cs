using Membership.KeeperContract;

namespace Membership.Keeper.Scans;

/// <summary>Parses the settings of the resources in a scan.</summary>
internal static class ScanTargets
{
    /// <summary>Omits the resources with invalid settings, which are reported when they are started.</summary>
    public static List<(string Name, TSettings Settings)> ParseValid<TSettings>(
        this IEnumerable<KeeperCommand.AddScanTarget> targets, Func<string, TSettings> parse)
        where TSettings : class =>
        [
            .. from target in targets
               let settings = TryParse(target.Settings, parse)
               where settings is not null
               select (target.Name, settings),
        ];

    private static TSettings? TryParse<TSettings>(string text, Func<string, TSettings> parse)
        where TSettings : class
    {
        try
        {
            return parse(text);
        }
        catch (ResourceException)
        {
            return null;
        }
    }
}
