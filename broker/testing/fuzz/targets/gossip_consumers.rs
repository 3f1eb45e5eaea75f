#![cfg_attr(fuzzing, no_main)]

cmq_fuzz::target!("gossip_consumers");
