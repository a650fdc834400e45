export * from "@corosync/engine/testing";
