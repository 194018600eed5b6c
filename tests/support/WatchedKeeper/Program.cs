using Membership.Keeper;
using Membership.WatchedKeeper;

// The keeper as it is, on a machine whose watchdogs are files.
return await KeeperProcess.RunAsync(CommandLine.Parse(args), new FileWatchdogs());
