namespace Membership.Import;

/// <summary>The notes about other products' alert settings. None is translated, because each needs a decision or a mail agent.</summary>
internal static class ImportedAlerts
{
    public const string UntilMailIsAdded =
        $"until you add alerts: [{{ name: ops, mail: ADDRESS }}], which needs sendmail on every node; see {Page}";

    public const string MailDifferences = $"alerts go through the host's sendmail, which sets the server and the sender; see {Page}";

    public const string ReplaceAgent =
        $"add a receiver under alerts, whose command reads JSON instead of CRM_alert_* variables, or use mail or url; see {Page}";

    public const string ReplaceMailTo = $"the section alerts sends such mail too, also for lost nodes and problems; see {Page}";

    private const string Page = "docs/recipes/alerts.md";
}
