using Membership.Cli.Configuration;
using Membership.Configuration;

namespace Membership.Cli.Help;

/// <summary>Generates the membership.yaml(5) manual page from the table of keys.</summary>
internal static class ConfigurationManPage
{
    /// <summary>Returns the manual page as roff source.</summary>
    public static string Render()
    {
        var page = ManPages.StartPage("membership.yaml", "configuration file of a Membership cluster", section: 5);
        page.AddSection("DESCRIPTION")
            .AddText(
                $"A cluster is configured in one YAML file, {ConfigCommands.DefaultFile}, which is identical on all nodes. "
                + "Check a file with mbr config check, and see every value that results from it with mbr config show --effective.")
            .AddParagraph(
                "Durations need a unit (us, ms, s, m, h, d or w), as in 250ms or 1m30s. Sizes need B, KiB, MiB, GiB, kB, MB or GB. "
                + "Relative paths start at the directory of this file. Unknown keys are errors.")
            .AddParagraph(
                "A change is applied by a reload (mbr config apply or mbr config reload), by a restart of one daemon at a time, "
                + "or by a full restart of all daemons at the same time.");
        AddKeys(page.AddSection("KEYS"), KeyReference.ListClusterKeys());
        AddKeys(page.AddSection("KEYS OF ALL RESOURCES"), KeyReference.ListCommonResourceKeys());
        page.AddSection("KEYS OF RESOURCE TYPES");
        foreach (var group in KeyReference.ListResourceGroups())
            AddKeys(page.AddSubsection(KeyReference.ToPlainText(group.Title)).AddText(KeyReference.ToPlainText(group.Summary)), group.Rows);
        return ManPages.FinishPage(page, ["mbr-config(1)", "membershipd(8)"]);
    }

    private static void AddKeys(RoffBuilder page, IEnumerable<KeyRow> rows)
    {
        foreach (var row in rows)
        {
            (string Label, string Text)[] facts = [("Default", row.Default), ("Range", row.Range), ("Apply by", row.AppliedBy)];
            var details = facts.Where(static fact => fact.Text.Length > 0)
                .Select(static fact => $" {fact.Label}: {fact.Text.TrimEnd('.')}.");
            page.AddTerm(row.Path, "", KeyReference.ToPlainText(row.Meaning + string.Concat(details)));
        }
    }
}
