#![cfg_attr(fuzzing, no_main)]

cmq_fuzz::target!("dead_letter_policy");
