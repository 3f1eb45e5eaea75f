#![cfg_attr(fuzzing, no_main)]

cmq_fuzz::target!("api3_fields");
